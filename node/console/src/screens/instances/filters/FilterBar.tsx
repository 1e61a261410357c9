// The filters above the list of instances.
import { Group, TagsInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { type ReactElement, useState } from "react";
import { api } from "../../../api/client";
import { useWorkers } from "../../../api/queries";
import { useUrlState } from "../../../lib/navigation";
import { useReadableWorkers } from "../counts";
import { ClearFilters, SelectFilter, TextFilter } from "./controls";
import { FILTER_PARAMS, labelPairs, STATUSES, WAIT_STATES, whereOf } from "./filter";
import { TimeFilter } from "./TimeFilter";

function LabelFilter(): ReactElement {
  const [params, setParams] = useUrlState();
  const [isInvalid, setInvalid] = useState(false);
  const pairs = [...new Set(labelPairs(params.where))];
  return (
    <TagsInput
      aria-label="Labels"
      placeholder={pairs.length > 0 ? undefined : "label=value"}
      value={pairs}
      splitChars={[]}
      error={isInvalid && "Write a label as name=value."}
      onSearchChange={(text) => text && setInvalid(false)}
      onChange={(next) => {
        const valid = next.filter((pair) => pair.indexOf("=") > 0);
        setInvalid(valid.length < next.length);
        setParams({ where: whereOf(valid) });
      }}
      flex="2 1 170px"
      styles={{ input: { paddingBlock: 4 } }}
    />
  );
}

/** Offers the versions of the selected worker, or else the deployed programs. */
function ProgramFilter({ worker }: { worker: string | undefined }): ReactElement {
  const [{ program: selected }] = useUrlState();
  const deployed = useWorkers().data?.workers;
  const versions = useQuery({
    queryKey: ["instances", "versions", worker],
    queryFn: ({ signal }) =>
      api.GET("/v1/programs/{name}/versions", { params: { path: { name: worker ?? "" } }, signal }),
    enabled: worker !== undefined,
  }).data?.versions;
  const labels = new Map(selected ? [[selected, selected.slice(0, 8)]] : []);
  for (const { program, file } of versions ?? deployed ?? []) labels.set(program, `${program.slice(0, 8)} ${file}`);
  const options = [...labels].map(([value, label]) => ({ value, label }));
  return <SelectFilter param="program" label="Program" placeholder="Any program" options={options} width={140} />;
}

interface FilterBarProps {
  /** The worker to use if the URL names none. */
  defaultWorker: string | undefined;
  /** Leaves out the filters that a state query cannot evaluate. */
  forStateQuery: boolean;
}

export function FilterBar({ defaultWorker, forStateQuery }: FilterBarProps): ReactElement {
  const [params] = useUrlState();
  const workers = useReadableWorkers();
  const statuses = forStateQuery ? STATUSES : [...STATUSES, ...WAIT_STATES];
  return (
    <Group gap="xs" align="flex-start" role="search" aria-label="Instance filters">
      <SelectFilter
        param="worker"
        label="Worker"
        placeholder={forStateQuery ? "Choose a worker" : "All workers"}
        options={workers}
        fallback={defaultWorker}
      />
      <SelectFilter param="status" label="Status" placeholder="Any status" options={statuses} width={130} />
      <TextFilter param="key_prefix" label="Key prefix" width={110} />
      {!forStateQuery && (
        <>
          <LabelFilter />
          <TextFilter param="code" label="Error code" width={100} />
          {params.problem && <TextFilter param="problem" label="Failure group" width={130} />}
          <ProgramFilter worker={params.worker || defaultWorker} />
        </>
      )}
      <TimeFilter label="Start time" />
      <ClearFilters names={FILTER_PARAMS} />
    </Group>
  );
}
