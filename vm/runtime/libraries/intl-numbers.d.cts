declare const numbers: {
  digits: string;
  symbols: Record<string, Record<string, string> | undefined>;
  currencyDigits: string;
  currencies: string;
  units: string[];
};
export = numbers;
