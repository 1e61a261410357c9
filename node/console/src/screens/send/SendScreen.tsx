// The screen "Send".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function SendScreen(): ReactNode {
  return <Page title="Send" />;
}
