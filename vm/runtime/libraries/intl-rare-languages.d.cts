declare const languages: { likely: string };
export = languages;
