// Links within the console, and to the tracing system.
import { Box, type BoxProps, Button } from "@mantine/core";
import { ExternalLink } from "lucide-react";
import type { ComponentProps, MouseEvent, ReactNode } from "react";
import { useCan } from "../api/permissions";
import { useInfo } from "../api/queries";
import { splitAddress } from "../lib/format";
import { useGo } from "../lib/navigation";
import { paths, type Search } from "../lib/paths";
import classes from "./components.module.css";

export type RouterLinkProps = ComponentProps<"a"> & { href: string };

/** An unstyled link that navigates without loading the page again. */
export function RouterLink({ href, onClick, ...rest }: RouterLinkProps): ReactNode {
  const go = useGo();
  const follow = (event: MouseEvent<HTMLAnchorElement>): void => {
    onClick?.(event);
    const opensElsewhere = event.metaKey || event.ctrlKey || event.shiftKey || event.altKey || rest.target;
    if (event.defaultPrevented || opensElsewhere) return;
    event.preventDefault();
    go(href);
  };
  return <a href={href} onClick={follow} {...rest} />;
}

export function AppLink({ className = "", ...props }: BoxProps & Omit<RouterLinkProps, keyof BoxProps>): ReactNode {
  return <Box component={RouterLink} className={`${classes.link} ${className}`} {...props} />;
}

export type InstanceLinkProps = ({ name: string; instanceKey: string } | { address: string }) & { search?: Search };

/** Links to an instance. An address without a key, such as that of a service, stays text. */
export function InstanceLink(props: InstanceLinkProps): ReactNode {
  if ("address" in props && !props.address.includes("/")) return <span>{props.address}</span>;
  const { name, key } = "address" in props ? splitAddress(props.address) : { name: props.name, key: props.instanceKey };
  return (
    <AppLink href={paths.instance(name, key, props.search)} title={`${name}/${key}`} fw={500}>
      {name}/{key}
    </AppLink>
  );
}

/** Links to the story of a message, if the client may read it. */
export function MessageLink({ id }: { id: string }): ReactNode {
  const text = { className: "mono", title: `Message ${id}`, children: `${id.slice(0, 4)}…${id.slice(-6)}` };
  return useCan("read") ? <AppLink href={paths.story(id)} {...text} /> : <span {...text} />;
}

/** Shows the start of a program's hash. With `worker`, it links to that version. */
export function ProgramHash({ hash, worker }: { hash: string; worker?: string }): ReactNode {
  const text = { className: "mono", title: `Program ${hash}`, children: hash.slice(0, 8) };
  const canRead = useCan("read");
  return worker && canRead ? <AppLink href={paths.worker(worker, { version: hash })} {...text} /> : <span {...text} />;
}

export interface SourceLineProps {
  file: string;
  line?: number | null;
  /** The text of the line, shown after its location. */
  text?: string | null;
  href?: string;
}

export function SourceLine({ file, line, text, href }: SourceLineProps): ReactNode {
  const suffix = line == null ? "" : `:${line}`;
  const location = { title: file + suffix, children: file.slice(file.lastIndexOf("/") + 1) + suffix };
  return (
    <span className="mono" style={{ overflowWrap: "anywhere" }}>
      {href ? <AppLink href={href} {...location} /> : <span {...location} />}
      {text && (
        <Box component="span" c="dimmed" ml={4} title={text.trim()}>
          {` ${text.trim()}`}
        </Box>
      )}
    </span>
  );
}

/** Links to a trace in the system that the node's `trace_url` setting names. Renders nothing without one. */
export function TraceLink({ trace, button }: { trace: string | null | undefined; button?: boolean }): ReactNode {
  const template = useInfo().data?.trace_url;
  if (!template || !trace) return null;
  const link = { href: template.replaceAll("{trace}", encodeURIComponent(trace)), target: "_blank", rel: "noreferrer" };
  return button ? (
    <Button component="a" variant="default" rightSection={<ExternalLink size={14} />} {...link}>
      Trace
    </Button>
  ) : (
    <a className={classes.link} style={{ whiteSpace: "nowrap" }} {...link}>
      Trace <ExternalLink size={12} />
    </a>
  );
}
