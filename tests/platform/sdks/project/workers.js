// Uses each SDK as its own documentation shows, with secrets from `process.env`.

import { GetObjectCommand, PutObjectCommand, S3Client } from "@aws-sdk/client-s3";
import { getSignedUrl } from "@aws-sdk/s3-request-presigner";
import { neon, neonConfig } from "@neondatabase/serverless";
import { createAppAuth } from "@octokit/auth-app";
import { JWT } from "google-auth-library";
import { Webhook } from "svix";
import { matchesSecret, workflow } from "troupe";

const { MOCK } = process.env;
neonConfig.fetchEndpoint = `${MOCK}/neon`;
const sql = neon(process.env.DATABASE_URL);

export const Neon = workflow(async () => {
  console.log("connecting to", process.env.DATABASE_URL);
  return (await sql`select ${7} as id`)[0].id;
});

export const Svix = workflow(async () => {
  const signature = new Webhook(process.env.WEBHOOK_SECRET).sign("msg_1", new Date(1_800_000_000_000), "paid");
  return (await fetch(`${MOCK}/svix`, { headers: { "svix-signature": signature } })).text();
});

export const GitHub = workflow(async () => {
  const { token } = await createAppAuth({ appId: 7, privateKey: process.env.GITHUB_APP_KEY })({ type: "app" });
  return (await fetch(`${MOCK}/jwt`, { headers: { authorization: `Bearer ${token}` } })).text();
});

export const Google = workflow(async () => {
  const client = new JWT();
  client.fromJSON(JSON.parse(process.env.SERVICE_ACCOUNT));
  return (await fetch(`${MOCK}/jwt`, { headers: await client.getRequestHeaders("https://pubsub.example/") })).text();
});

export const Presign = workflow(async () => {
  const s3 = new S3Client({ credentials: { accessKeyId: "LINKS", secretAccessKey: process.env.LINK_KEY } });
  return getSignedUrl(s3, new GetObjectCommand({ Bucket: "invoices", Key: "7 ü.txt" }), { expiresIn: 60 });
});

export const Upload = workflow(async () => {
  const upload = new PutObjectCommand({ Bucket: "invoices", Key: "2026/7 ü+.txt", Body: "12.50 €", Metadata: { order: "7" } });
  return (await new S3Client().send(upload)).ETag;
});

export const Admin = workflow(async token => {
  const placeholder = process.env.ADMIN_TOKEN;
  return [await matchesSecret(placeholder, token), await matchesSecret(placeholder, placeholder), placeholder];
});
