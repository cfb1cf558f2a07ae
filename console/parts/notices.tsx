import { useEffect, useState } from 'preact/hooks';

/** Short messages about what was done, such as `3 messages moved to orders`. */

const said = 'trunkline:said';
const shownForMs = 6000;
/** A notice with links or several sentences needs more time. */
const shownLongerForMs = 20_000;

export interface NoticeLink {
  label: string;
  href: string;
}

interface Notice {
  text: string;
  links: readonly NoticeLink[];
}

export function say(text: string, links: readonly NoticeLink[] = []): void {
  dispatchEvent(new CustomEvent<Notice>(said, { detail: { text, links } }));
}

export function Notices() {
  const [notice, setNotice] = useState<Notice>();
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const show = (event: Event) => {
      clearTimeout(timer);
      const { detail } = event as CustomEvent<Notice>;
      setNotice(detail);
      timer = setTimeout(
        () => setNotice(undefined),
        detail.links.length > 0 || detail.text.length > 100 ? shownLongerForMs : shownForMs,
      );
    };
    addEventListener(said, show);
    return () => removeEventListener(said, show);
  }, []);
  return (
    <div class="notices" role="status">
      {notice && (
        <p>
          <span>{notice.text}</span>
          {notice.links.map(({ label, href }) => (
            <a key={href} href={href}>
              {label}
            </a>
          ))}
        </p>
      )}
    </div>
  );
}
