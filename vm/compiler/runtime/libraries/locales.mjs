export function localeFiles() {
  return [];
}
