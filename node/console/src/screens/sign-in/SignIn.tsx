// Sign-in with an identity provider or a token. It replaces the page without changing the URL.
import { Alert, Button, Center, Group, Paper, Stack, Text, TextInput, Title } from "@mantine/core";
import { useDocumentTitle } from "@mantine/hooks";
import { useMutation } from "@tanstack/react-query";
import { Clock, TriangleAlert } from "lucide-react";
import { type ReactNode, useState } from "react";
import { isStatus } from "../../api/errors";
import logo from "../../app/logo.svg";
import { CommandLine } from "../../components/CommandLine";
import { ErrorAlert } from "../../components/ErrorAlert";
import { storedSession, storedToken } from "../../lib/token";
import { signIn } from "./admission";
import { Providers, useProviders } from "./Providers";
import classes from "./sign-in.module.css";

const LOOPBACK = /^(localhost|.+\.localhost|127(\.\d+){3}|\[::1\])$/;

function TokenForm({ isPrimary }: { isPrimary: boolean }): ReactNode {
  const [text, setText] = useState("");
  const attempt = useMutation({ mutationFn: (token: string) => signIn(token) });
  const token = text.trim();
  const isMalformed = /[^!-~]/.test(token);
  const isUnknown = isStatus(attempt.error, 401);
  const problem = isMalformed
    ? "A token contains no spaces or special characters. Copy it again."
    : isUnknown && "The cluster does not accept this token. Check that it is complete and has not expired.";
  return (
    <Stack
      component="form"
      onSubmit={(event) => {
        event.preventDefault();
        if (!isMalformed) attempt.mutate(token);
      }}
    >
      <TextInput
        label="Token"
        description="A Troupe token, or a JWT from your identity provider. It is kept only in this tab."
        type="password"
        autoComplete="current-password"
        size="md"
        required
        withAsterisk={false}
        autoFocus
        value={text}
        onChange={(event) => setText(event.currentTarget.value)}
        error={problem}
      />
      {!isUnknown && <ErrorAlert error={attempt.error} />}
      <Button type="submit" size="md" variant={isPrimary ? "filled" : "default"} loading={attempt.isPending}>
        Sign in
      </Button>
    </Stack>
  );
}

export default function SignIn(): ReactNode {
  useDocumentTitle("Sign in · Troupe");
  const providers = useProviders();
  const expired = storedSession() ? "Your session has expired" : "Your token has expired or was revoked";
  return (
    <Center component="main" mih="100dvh" p="md">
      <Stack w="100%" maw={420} gap="lg">
        <Group justify="center" gap="xs">
          <img src={logo} alt="" width={32} height={32} />
          <Title order={1}>Sign in to Troupe</Title>
        </Group>
        <Paper withBorder radius="md" p="lg" shadow="xs" className={classes.panel}>
          <Stack>
            {storedToken() !== null && (
              <Alert color="yellow" icon={<Clock size={16} />} title={expired}>
                Sign in again to continue on this page.
              </Alert>
            )}
            {location.protocol === "http:" && !LOOPBACK.test(location.hostname) && (
              <Alert color="red" icon={<TriangleAlert size={16} />} title="This connection is not encrypted">
                Anyone on the network can read a token that is sent over plain HTTP. Use HTTPS or a tunnel.
              </Alert>
            )}
            <Providers query={providers} />
            <TokenForm isPrimary={!providers.data?.length} />
          </Stack>
        </Paper>
        <Stack gap={6}>
          <Text size="sm" c="dimmed" ta="center">
            An administrator can create a token:
          </Text>
          <CommandLine command="troupe secrets token --help" />
        </Stack>
      </Stack>
    </Center>
  );
}
