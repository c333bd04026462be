// Usage: api.js record PACKAGE.JSON DECLARATIONS DEST | api.js check RECORD
//
// "record" gathers the declarations of each entry point into one file. "check" turns every recorded
// member into a use of today's package, and prints that program for tsc to judge. Comparing whole
// types instead would miss removed options, removed parameters and narrowed method parameters.
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";

const read = (...path: string[]): string => readFileSync(join(...path), "utf8");
const nameOf = (declaration: string): string =>
  /(?:class|interface|type|function|const) (\w+)/.exec(declaration)?.[1] ?? "";
const statements = (text: string): string[] => text.trim().split(/\n(?=\w)/);

/** Returns the declarations that a file exports, also from other files. */
function exported(file: string): string[] {
  return statements(read(file)).flatMap((statement) => {
    const [, names, from] = /^export (?:type )?(\*|\{.*\}) from "(.*)\.js"/.exec(statement) ?? [];
    if (!names) return /^export \w/.test(statement) ? [statement] : [];
    if (names.includes(" as ")) throw new Error(`cannot record ${statement}`);
    const all = exported(join(dirname(file), `${from}.d.ts`));
    return all.filter((found) => names === "*" || names.split(/\W+/).includes(nameOf(found)));
  });
}

/** Returns each condition under which package.json offers a file, with that file. */
function entries(manifest: string): Map<string, string> {
  const { exports, main, types, typesVersions } = JSON.parse(read(manifest));
  const leaves = (value: unknown, path: string): [string, string][] =>
    typeof value === "string"
      ? [[path.trim(), value]]
      : Object.entries(value ?? {}).flatMap(([key, inner]) => leaves(inner, `${path} ${key}`));
  return new Map(leaves({ exports, main, types, typesVersions }, ""));
}

/** Returns a function that calls the callee with the parameters of a signature. */
function call(callee: string, signature: string): string {
  const [, generics = "", parameters, result] = /^(<.*?>)?\((.*)\): (.*)$/s.exec(signature) ?? [];
  // A member of a tuple needs a plain name, which a destructured parameter lacks.
  const members = parameters?.replace(/\{[\w, ]+\}(?=\??:)/g, "destructured");
  return `${generics}(...a: [${members}]): ${result} => ${callee}(...a)`;
}

function memberUses(owner: string, member: string, usersWriteIt: boolean): string[] {
  const [, isStatic, readonly, name = "", optional, rest = ""] =
    /^(static )?(readonly )?(\w+|\[[\w.]+\])(\?)?([:(<].*);$/s.exec(member) ?? [];
  if (!name) throw new Error(`cannot check ${owner}: ${member}`);
  if (name === "constructor") return [call(`new ${owner}`, `${rest}: ${owner}`)];
  const key = name.startsWith("[") ? name : `.${name}`;
  const place = isStatic ? owner + key : `some<${owner}>()${key}`;
  if (rest.startsWith(":")) {
    const type = rest.slice(2);
    const reads = usersWriteIt ? [] : [`(): ${type}${optional ? " | undefined" : ""} => ${place}`];
    return readonly ? reads : [...reads, `${place} = some<${type}>()`];
  }
  const uses = [call(optional ? `${place}!` : place, rest)];
  if (!usersWriteIt) return uses;
  const method = `NonNullable<${owner}["${name}"]>`;
  return [...uses, `some<{ ${rest} }>() satisfies (...a: Parameters<${method}>) => unknown`];
}

/** Returns expressions that compile as long as today's package honours a declaration. */
function uses(declaration: string): string[] {
  const name = nameOf(declaration);
  const [, kind, rest = ""] = /^export (?:declare )?(\w+) \w+(.*?);?$/s.exec(declaration) ?? [];
  if (kind === "function") return [call(name, rest)];
  if (kind === "const") return [`${name} satisfies ${rest.replace(/^(:| =) /, "")}`];
  if (kind === "type") {
    const [, generics = "", type = ""] = /^(<.*?>)? = (.*)$/s.exec(rest) ?? [];
    const alias = name + generics.replace(/ extends [^,>]+/g, "");
    const accepts = `${generics}(old: ${type}): ${alias} => old`;
    // A union of strings may grow.
    return type.startsWith('"') ? [accepts] : [accepts, `${generics}(a: ${alias}): ${type} => a`];
  }
  const [, base, implemented, body] =
    /^(?: extends (\w+))?(?: implements (\w+))? \{(.*)\}$/s.exec(rest) ?? [];
  if (body === undefined) throw new Error(`cannot check ${declaration}`);
  // Users write options and loggers. The interfaces that they only receive have readonly members.
  const usersWriteIt = kind === "interface" && !/^ {4}readonly /m.test(body);
  const members = body.split(/\n {4}(?=[^ }])/).slice(1);
  const found = members.flatMap((member) => memberUses(name, member.trim(), usersWriteIt));
  for (const parent of [base, implemented].filter(Boolean)) {
    found.push(`some<${name}>() satisfies ${parent}`);
    found.push(`some<keyof ${parent}>() satisfies keyof ${name}`);
  }
  if (usersWriteIt) found.push(`some<${base ? `${base} & ` : ""}{${body}}>() satisfies ${name}`);
  if (kind === "class" && !body.includes("constructor(")) {
    found.push(`new ${name}(${base ? `...some<ConstructorParameters<typeof ${base}>>()` : ""})`);
  }
  return found;
}

function record(manifest: string, declarations: string, dest: string): void {
  const offered = entries(manifest);
  writeFileSync(join(dest, "entries.txt"), `${[...offered.keys()].join("\n")}\n`);
  for (const [condition, file] of offered) {
    const entry = /^exports \.\/?(\S*) types default$/.exec(condition)?.[1];
    if (entry === undefined) continue;
    const text = exported(join(declarations, basename(file))).join("\n");
    writeFileSync(
      join(dest, `${entry || "index"}.d.ts`),
      `${text.replace(/ +#private;\n/g, "")}\n`,
    );
  }
}

function check(record: string): void {
  const offered = entries("package.json");
  for (const condition of read(record, "entries.txt").trim().split("\n")) {
    if (existsSync(offered.get(condition) ?? "")) continue;
    console.error(`${record}: package.json offers no file for "${condition}"`);
    process.exitCode = 1;
  }
  console.log("declare function some<T>(): T;");
  for (const file of readdirSync(record).filter((name) => name.endsWith(".d.ts"))) {
    const entry = `caddylock/${basename(file, ".d.ts")}`.replace("/index", "");
    const declarations = statements(read(record, file));
    for (const name of new Set(declarations.map(nameOf))) {
      console.log(`import { ${name} } from "${entry}";`);
    }
    for (const use of declarations.flatMap(uses)) console.log(`${use.replace(/\s+/g, " ")};`);
  }
}

const [step, first = "", second = "", third = ""] = process.argv.slice(2);
if (step === "record") record(first, second, third);
else check(first);
