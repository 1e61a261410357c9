// The screens in the sidebar, and the permissions that open them.
import {
  CalendarClock,
  Layers,
  LayoutDashboard,
  ListChecks,
  type LucideIcon,
  MailX,
  Plug,
  Rocket,
  Send,
  Server,
} from "lucide-react";
import type { Permissions } from "../api/permissions";
import { paths } from "../lib/paths";

export interface NavigationItem {
  label: string;
  href: string;
  icon: LucideIcon;
  group: string;
}

/** Returns the screens that the client may open, in the order of the sidebar. */
export function permittedScreens({ can, workers }: Permissions): NavigationItem[] {
  const read = can("read");
  const screens: [string, string, string, LucideIcon, boolean][] = [
    ["Monitor", "Overview", paths.overview(), LayoutDashboard, read],
    ["Monitor", "Instances", paths.instances(), Layers, read || workers("read").length > 0],
    ["Monitor", "Dead letters", paths.deadLetters(), MailX, read],
    ["Monitor", "Services", paths.services(), Plug, read],
    ["Operate", "Send", paths.send(), Send, can("send") || workers("send").length > 0],
    ["Operate", "Batches", paths.batches(), ListChecks, read],
    ["Operate", "Schedules", paths.schedules(), CalendarClock, read],
    ["Operate", "Deploys", paths.deploys(), Rocket, read],
    ["System", "Cluster", paths.cluster(), Server, can("status")],
  ];
  return screens.filter((screen) => screen[4]).map(([group, label, href, icon]) => ({ group, label, href, icon }));
}
