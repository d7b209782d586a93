// Sample consumer for the type-checking and bundler tests.

import { load, parse, run, sweep, type Report } from "shardlab";

export const hashOf = async (text: string): Promise<string> => {
  await load();
  const report: Report = run(parse(text).canonical_text);
  return report.hash;
};

// @ts-expect-error Seeds are numbers.
export const wrong = () => sweep("", "1", "2");
