// Calls without a locale keep their released results.

export const edition = 1;
export const expected = ["1234.5", "1,234.5", 1, -1];

export async function work() {
  return [
    (1234.5).toLocaleString(),
    (1234.5).toLocaleString("en"),
    "a".localeCompare("B"),
    "a".localeCompare("B", "en"),
  ];
}
