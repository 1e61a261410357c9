declare const zones: { links: Record<string, string | undefined>; metazones: string };
export = zones;
