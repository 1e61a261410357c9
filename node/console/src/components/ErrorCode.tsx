// An error code that opens its page of the manual.
import { Drawer, Loader } from "@mantine/core";
import { type ReactNode, Suspense, useRef, useState } from "react";
import classes from "./components.module.css";
import { lazyPart } from "./lazyPart";

const ErrorPage = lazyPart(() => import("./ErrorPage"));

export function ErrorCode({ code }: { code: string }): ReactNode {
  const [opened, setOpened] = useState(false);
  const button = useRef<HTMLButtonElement>(null);
  const close = (): void => {
    setOpened(false);
    button.current?.focus();
  };
  return (
    <>
      <button
        ref={button}
        type="button"
        className={`${classes.link} mono`}
        title="Explain this error"
        aria-haspopup="dialog"
        onClick={() => setOpened(true)}
      >
        {code}
      </button>
      {opened && (
        <Drawer opened onClose={close} title="Error reference" size="lg" zIndex={250}>
          <Suspense fallback={<Loader size="sm" />}>
            <ErrorPage code={code} />
          </Suspense>
        </Drawer>
      )}
    </>
  );
}
