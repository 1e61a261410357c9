// Renders the manual's page for an error code. All pages are in this chunk.
import { Text, Typography } from "@mantine/core";
import { type ReactNode, useState } from "react";
import Markdown, { type Components } from "react-markdown";
import remarkGfm from "remark-gfm";
import classes from "./components.module.css";

const DIRECTORY = "../../../../docs/errors";
const PAGES = import.meta.glob<string>("../../../../docs/errors/[EW]*.md", {
  query: "?raw",
  import: "default",
  eager: true,
});

export default function ErrorPage({ code }: { code: string }): ReactNode {
  const [shown, setShown] = useState(code);
  const page = PAGES[`${DIRECTORY}/${shown}.md`];
  if (page === undefined) return <Text c="dimmed">The manual has no page for {shown}.</Text>;
  const components: Components = {
    h1: ({ children }) => <h2 style={{ fontSize: "var(--mantine-font-size-xl)" }}>{children}</h2>,
    pre: ({ children }) => <pre style={{ whiteSpace: "pre-wrap" }}>{children}</pre>,
    // Only the error pages are embedded, so other links name their page in the manual.
    a: ({ href = "", children }) =>
      `${DIRECTORY}/${href}` in PAGES ? (
        <button type="button" className={classes.link} onClick={() => setShown(href.replace(/\.md$/, ""))}>
          {children}
        </button>
      ) : (
        <>
          {children}
          {href.startsWith("../") && ` (docs/${href.slice(3).replace(/#.*/, "")})`}
        </>
      ),
  };
  return (
    <Typography>
      <Markdown remarkPlugins={[remarkGfm]} components={components}>
        {page}
      </Markdown>
    </Typography>
  );
}
