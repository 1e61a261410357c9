// The screen "Story".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function StoryScreen(): ReactNode {
  return <Page title="Story" />;
}
