// Hooks that read and change the URL.
import { useLocation, useParams, useRouter } from "@tanstack/react-router";
import { useCallback, useMemo } from "react";
import { formatSearch, type Search, unescapeSegment } from "./paths";

export interface NavigateOptions {
  /** Replaces the current history entry, for changes that Back should skip, such as typing. */
  replace?: boolean;
}

export type UrlParams = Record<string, string | undefined>;
export type SetUrlParams = (patch: Search, options?: NavigateOptions) => void;

/** Parses a query string. Values stay strings, so that a key such as `007` is not turned into a number. */
export function parseSearch(text: string): Record<string, string> {
  return Object.fromEntries(new URLSearchParams(text));
}

/** Returns a function that navigates to a URL from `paths`. */
export function useGo(): (href: string, options?: NavigateOptions) => void {
  const { history } = useRouter();
  return useCallback((href, options) => (options?.replace ? history.replace(href) : history.push(href)), [history]);
}

/** Returns the named parameters of the current route. */
export function usePathParams<Name extends string>(...names: Name[]): Record<Name, string> {
  const params: UrlParams = useParams({ strict: false });
  return Object.fromEntries(names.map((name) => [name, unescapeSegment(params[name] ?? "")])) as Record<Name, string>;
}

/** Returns the search parameters, and a function that changes some of them. An empty value removes a parameter. */
export function useUrlState(): [UrlParams, SetUrlParams] {
  const { history } = useRouter();
  const go = useGo();
  const text = useLocation({ select: (location) => location.searchStr });
  const params = useMemo(() => parseSearch(text), [text]);
  const setParams = useCallback<SetUrlParams>(
    (patch, options) => {
      const { pathname, search } = history.location;
      const next = formatSearch({ ...parseSearch(search), ...patch });
      if (next !== search) go(pathname + next, options);
    },
    [history, go],
  );
  return [params, setParams];
}
