import { options } from 'preact';

/** Overrides, embeddings and isolates. The plain marks are left alone, because right-to-left prose needs them. */
const controls = /[\u202a-\u202e\u2066-\u2069]/g;

/**
 * Shows the characters that reorder the text around them as escapes, so that a message cannot appear to say something
 * else. Stored text appears on most pages, so this applies to all rendered text. Copying and editing keep the original.
 */
export function revealDirectionControls(): void {
  const next = options.vnode;
  options.vnode = (node) => {
    // Preact keeps the content of a text node in its props.
    const text: unknown = node.props;
    if (typeof text === 'string') {
      const props = text.replace(controls, (control) => `\\u${control.charCodeAt(0).toString(16)}`);
      Object.assign(node, { props });
    }
    next?.(node);
  };
}
