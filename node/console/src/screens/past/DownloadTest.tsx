// Downloads history as a regression test.
import { Alert, Button, Group, Modal, NumberInput, Stack, Text, TextInput } from "@mantine/core";
import { useDisclosure } from "@mantine/hooks";
import { useMutation } from "@tanstack/react-query";
import { Download, FlaskConical } from "lucide-react";
import { type ReactNode, useState } from "react";
import { CommandLine } from "../../components/CommandLine";
import { ErrorAlert } from "../../components/ErrorAlert";
import { download } from "../../lib/browser";
import { option, quote, troupe } from "../../lib/command";
import { formatBytes } from "../../lib/format";
import { CopyCommand } from "./CopyCommand";
import classes from "./past.module.css";
import { addressOf } from "./queries";
import { defaultName, fetchRecording, missingChildren, type Subject, testSource } from "./recording";

/** Browsers rename downloads with other characters, which would break the test's import of the recording. */
const FILE_NAME = /^[\p{L}\p{N}_][\p{L}\p{N}_-]*$/u;

/** Each file has its own button, because browsers may block a second download from one click. */
function Files({ subject, name, recording }: { subject: Subject; name: string; recording: string }): ReactNode {
  const [missing] = useState(() => missingChildren(recording));
  const files = [
    { file: `${name}.test.js`, text: testSource(subject, name) },
    { file: `${name}.story.json`, text: `${recording}\n` },
  ];
  return (
    <Stack gap="sm">
      {missing.length > 0 && (
        <Alert color="yellow" title="Some children were not recorded" className={classes.wrap}>
          The history of {missing.join(", ")} has been pruned, or you lack permission to read it. The test replays their
          messages as inputs.
        </Alert>
      )}
      <Text size="sm">Save both files in the directory of your scripts:</Text>
      {files.map(({ file, text }) => (
        <Button
          key={file}
          variant="default"
          styles={{ label: { flex: 1 } }}
          leftSection={<Download size={14} />}
          rightSection={formatBytes(new Blob([text]).size)}
          onClick={() => download(file, text)}
        >
          {file}
        </Button>
      ))}
      <Text size="sm">Then run the test:</Text>
      <CommandLine command={`troupe test ${quote(`${name}.test.js`)}`} />
    </Stack>
  );
}

function RecordForm({ subject }: { subject: Subject }): ReactNode {
  const [name, setName] = useState(() => defaultName(subject));
  const [hidden, setHidden] = useState("");
  const [from, setFrom] = useState<number | string>("");
  const [until, setUntil] = useState<number | string>("");
  const hide = hidden.split(/[\s,]+/).filter(Boolean);
  const body = { hide, from: String(from) || undefined, until: String(until) || undefined };
  const record = useMutation({ mutationFn: () => fetchRecording(subject, body) });
  if (record.data) return <Files subject={subject} name={name} recording={record.data} />;

  const command = troupe(
    "record",
    subject.instance ? addressOf(subject.instance) : ["--story", subject.story],
    [option("--to", name), option("--from", from), option("--until", until)],
    hide.map((path) => option("--hide", path)),
  );
  const bound = { min: 1, allowDecimal: false, allowNegative: false, hideControls: true };
  return (
    <Stack gap="sm">
      <Text size="sm">
        Records what really happened to{" "}
        {subject.instance ? "this instance and its children" : "the instances of this story"}. The test passes as long
        as your scripts send the same messages and reach the same state.
      </Text>
      <TextInput
        label="File name"
        value={name}
        error={!FILE_NAME.test(name) && "Use only letters, digits, hyphens and underscores."}
        onChange={(event) => setName(event.currentTarget.value)}
      />
      {subject.instance && (
        <Group grow>
          <NumberInput {...bound} label="From turn" placeholder="Oldest" value={from} onChange={setFrom} />
          <NumberInput {...bound} label="Until turn" placeholder="Latest" value={until} onChange={setUntil} />
        </Group>
      )}
      <TextInput
        label="Properties to anonymize"
        description="The recording contains real messages. These properties get other values of the same shape."
        placeholder="email, customer.name"
        value={hidden}
        onChange={(event) => setHidden(event.currentTarget.value)}
      />
      <ErrorAlert error={record.error} />
      <Group gap="xs" justify="flex-end">
        <CopyCommand command={command} of="Record" />
        <Button loading={record.isPending} disabled={!FILE_NAME.test(name)} onClick={() => record.mutate()}>
          Record
        </Button>
      </Group>
    </Stack>
  );
}

/** A button that opens the dialog. */
export function DownloadTest({ subject }: { subject: Subject }): ReactNode {
  const [opened, { open, close }] = useDisclosure();
  return (
    <>
      <Button variant="default" leftSection={<FlaskConical size={14} />} onClick={open}>
        Download as test
      </Button>
      <Modal opened={opened} onClose={close} title="Download as test">
        <RecordForm subject={subject} />
      </Modal>
    </>
  );
}
