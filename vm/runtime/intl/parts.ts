// The pieces of formatted text that `formatToParts` returns.

export interface Part {
  type: string;
  value: string;
  source?: string;
  unit?: string;
}

export const literal = (value: string): Part => ({ type: "literal", value });

export function textOf(parts: Part[]): string {
  let text = "";
  for (const part of parts) text += part.value;
  return text;
}

/** Replaces `{0}` and `{1}` in a pattern. `other` converts the text around them. */
export function fill(pattern: string, values: Part[][], other = (text: string): Part[] => [literal(text)]): Part[] {
  return pattern.split(/\{(\d)\}/).flatMap((piece, index) => {
    if (index % 2 === 1) return values[Number(piece)];
    return piece ? other(piece) : [];
  });
}

export function withSource(parts: Part[], source: string): Part[] {
  return parts.map(part => ({ ...part, source: part.source ?? source }));
}

/** Joins adjacent literals. */
export function merged(parts: Part[]): Part[] {
  const result: Part[] = [];
  for (const part of parts) {
    const last = result.at(-1);
    if (last?.type === "literal" && part.type === "literal" && last.source === part.source && last.unit === part.unit) {
      last.value += part.value;
    } else {
      result.push({ ...part });
    }
  }
  return result;
}
