// Links to the recipient or the sender of a dead letter.
import type { ReactElement } from "react";
import { useWorkerNames } from "../../api/queries";
import { AppLink, InstanceLink } from "../../components/links";
import { paths } from "../../lib/paths";

/** An address without a key names a service, or a worker that had not yet chosen an instance. */
export function Recipient({ address }: { address: string }): ReactElement {
  const isWorker = useWorkerNames().includes(address);
  if (address.includes("/")) return <InstanceLink address={address} />;
  return isWorker ? <AppLink href={paths.instances({ worker: address })}>{address}</AppLink> : <span>{address}</span>;
}
