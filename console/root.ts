const given = document.querySelector<HTMLMetaElement>('meta[name=trunkline-root]')?.content ?? '/';

/**
 * The console's path, with a trailing slash. A mounted console gives it relative to the page, because a proxy may have
 * removed a prefix. It must not start with two slashes, which would name a host.
 */
export const root: string = new URL(given, location.href).pathname.replace(/^\/+/, '/');

// Browsers resolve a relative icon again whenever the router changes the address.
document.querySelector('link[rel=icon]')?.setAttribute('href', `${root}icon.svg`);
