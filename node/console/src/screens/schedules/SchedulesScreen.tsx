// The screen "Schedules".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function SchedulesScreen(): ReactNode {
  return <Page title="Schedules" />;
}
