// Returns the focus to the button that opened a dialog. A modal does that itself only if it stays mounted.
import { type RefObject, useRef } from "react";

/** Returns a ref for the element around the button, and `onClose` extended to focus that button. */
export function useDialogOpener(onClose: () => void): [RefObject<HTMLDivElement | null>, () => void] {
  const opener = useRef<HTMLDivElement>(null);
  const close = (): void => {
    onClose();
    opener.current?.querySelector("button")?.focus();
  };
  return [opener, close];
}
