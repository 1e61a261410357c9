// The form for a token. It replaces the page without changing the URL.
import { Alert, Button, Center, Group, Paper, Stack, Text, TextInput, Title } from "@mantine/core";
import { useDocumentTitle } from "@mantine/hooks";
import { useMutation } from "@tanstack/react-query";
import { Clock, TriangleAlert } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api, rejected } from "../api/client";
import { isStatus } from "../api/errors";
import { queryClient } from "../api/queries";
import { CommandLine } from "../components/CommandLine";
import { ErrorAlert } from "../components/ErrorAlert";
import { storedToken, storeToken } from "../lib/token";
import logo from "./logo.svg";

const LOOPBACK = /^(localhost|.+\.localhost|127(\.\d+){3}|\[::1\])$/;

async function signIn(token: string): Promise<void> {
  await api.GET("/v1/whoami", { headers: { Authorization: `Bearer ${token}` } });
  storeToken(token);
  // The cache holds what the previous token was allowed to read.
  queryClient.clear();
  rejected.set(false);
}

/** Forgets the token. Reloading also drops everything that was read with it. */
export function signOut(): void {
  storeToken(null);
  location.reload();
}

export function SignIn(): ReactNode {
  useDocumentTitle("Sign in · Troupe");
  const [text, setText] = useState("");
  const attempt = useMutation({ mutationFn: signIn });
  const token = text.trim();
  const isMalformed = /[^!-~]/.test(token);
  const isUnknown = isStatus(attempt.error, 401);
  const problem = isMalformed
    ? "A token contains no spaces or special characters. Copy it again."
    : isUnknown && "The cluster does not accept this token. Check that it is complete and has not expired.";
  return (
    <Center component="main" mih="100dvh" p="md">
      <Stack w="100%" maw={420} gap="lg">
        <Group justify="center" gap="xs">
          <img src={logo} alt="" width={32} height={32} />
          <Title order={1}>Sign in to Troupe</Title>
        </Group>
        <Paper withBorder radius="md" p="lg" shadow="xs">
          <Stack
            component="form"
            onSubmit={(event) => {
              event.preventDefault();
              if (!isMalformed) attempt.mutate(token);
            }}
          >
            {storedToken() !== null && (
              <Alert color="yellow" icon={<Clock size={16} />} title="Your token has expired or was revoked">
                Sign in again to continue on this page.
              </Alert>
            )}
            {location.protocol === "http:" && !LOOPBACK.test(location.hostname) && (
              <Alert color="red" icon={<TriangleAlert size={16} />} title="This connection is not encrypted">
                Anyone on the network can read a token that is sent over plain HTTP. Use HTTPS or a tunnel.
              </Alert>
            )}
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
            <Button type="submit" size="md" loading={attempt.isPending}>
              Sign in
            </Button>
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
