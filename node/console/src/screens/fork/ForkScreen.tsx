// "What if": runs the past of an instance again with other inputs or other code.
import { Tabs } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Code, GitFork } from "lucide-react";
import type { ReactNode } from "react";
import { api } from "../../api/client";
import { EmptyState } from "../../components/EmptyState";
import { Page } from "../../components/Page";
import { QueryState } from "../../components/QueryState";
import { troupe } from "../../lib/command";
import { usePathParams, useUrlState } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { DownloadTest } from "../past/DownloadTest";
import { addressOf } from "../past/queries";
import { ForkCode } from "./ForkCode";
import { ForkInputs } from "./ForkInputs";

export default function ForkScreen(): ReactNode {
  const path = usePathParams("name", "key");
  const [params, setParams] = useUrlState();
  const address = addressOf(path);
  const query = useQuery({
    queryKey: ["fork", "instance", address],
    queryFn: ({ signal }) => api.GET("/v1/workers/{name}/instances/{key}", { params: { path }, signal }),
  });
  const notFound = (
    <EmptyState title="Instance not found" command={troupe("list", path.name)}>
      {address} does not exist, or has expired.
    </EmptyState>
  );
  return (
    <Page
      title={`What if: ${address}`}
      heading="What if"
      description="Runs a copy of the instance in a sandbox and compares it with history. The cluster is not affected."
      breadcrumbs={[
        { label: "Instances", href: paths.instances() },
        { label: address, href: paths.instance(path.name, path.key, { tab: "steps" }) },
      ]}
      actions={query.data && <DownloadTest subject={{ instance: path }} />}
    >
      <QueryState query={query} notFound={notFound}>
        {(instance) => (
          <Tabs
            value={params.tab === "code" ? "code" : "inputs"}
            onChange={(tab) => setParams({ tab })}
            // Both panels stay active, so that edits and results survive a look at the other.
            keepMountedMode="display-none"
          >
            <Tabs.List mb="md">
              <Tabs.Tab value="inputs" leftSection={<GitFork size={14} />}>
                Other inputs
              </Tabs.Tab>
              <Tabs.Tab value="code" leftSection={<Code size={14} />}>
                Other code
              </Tabs.Tab>
            </Tabs.List>
            <Tabs.Panel value="inputs">
              <ForkInputs instance={instance} />
            </Tabs.Panel>
            <Tabs.Panel value="code">
              <ForkCode instance={instance} />
            </Tabs.Panel>
          </Tabs>
        )}
      </QueryState>
    </Page>
  );
}
