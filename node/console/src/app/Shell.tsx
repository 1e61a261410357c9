// The sidebar, header and connection banner around every screen.
import { Drawer } from "@mantine/core";
import { useLocation } from "@tanstack/react-router";
import { type ReactNode, useEffect, useRef, useState } from "react";
import { ConnectionBanner } from "./ConnectionBanner";
import { Header } from "./Header";
import classes from "./Shell.module.css";
import { Sidebar } from "./Sidebar";
import { TestClockNotice } from "./TestClockNotice";

export function Shell({ children }: { children: ReactNode }): ReactNode {
  const [menuOpened, setMenuOpened] = useState(false);
  const main = useRef<HTMLElement>(null);
  const pathname = useLocation({ select: (location) => location.pathname });
  const shown = useRef(pathname);
  useEffect(() => {
    if (shown.current === pathname) return;
    shown.current = pathname;
    // As after a page load, keyboard and screen reader users continue at the top of the new screen.
    main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [pathname]);
  return (
    <div className={classes.shell}>
      <a href="#main" className={classes.skip}>
        Skip to content
      </a>
      <aside className={classes.sidebar} aria-label="Sidebar">
        <Sidebar />
      </aside>
      <Drawer
        opened={menuOpened}
        onClose={() => setMenuOpened(false)}
        position="left"
        size={264}
        title="Menu"
        styles={{ body: { height: "calc(100% - 60px)" } }}
      >
        <Sidebar onNavigate={() => setMenuOpened(false)} />
      </Drawer>
      <div>
        <Header onMenu={() => setMenuOpened(true)} />
        <main id="main" ref={main} tabIndex={-1} className={classes.main}>
          <ConnectionBanner />
          <TestClockNotice />
          {children}
        </main>
      </div>
    </div>
  );
}
