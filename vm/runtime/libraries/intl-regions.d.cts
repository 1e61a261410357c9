type Table = "firstDay" | "weekendStart" | "weekendEnd" | "minDays" | "cycles" | "calendars" | "numberings" | "likely";

declare const regions: Record<Table, string> & { rightToLeft: string[] };
export = regions;
