// The screen "Dead letters".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function DeadLettersScreen(): ReactNode {
  return <Page title="Dead letters" />;
}
