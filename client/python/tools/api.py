"""Records the public API as one fact a line, and checks that the recorded facts still hold.

Usage: api.py record SOURCE_DIRECTORY | api.py check SOURCE_DIRECTORY RECORD...

Griffe reads the source. Its own comparison ignores types, `async` and replaced base classes, so
this program compares the facts instead. Facts use public names only, so private code may move.
"""

import re
import sys
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path

import griffe
from griffe import Alias, Attribute, Class, Expr, ExprName, Function, Module, Object
from griffe import ParameterKind as Kind


def resolve(member: Object | Alias) -> Object:
    """Follow imports, and assignments such as `OldName = NewName`."""
    target = member.final_target if isinstance(member, Alias) else member
    if isinstance(target, Attribute) and isinstance(target.value, Expr):
        with suppress(KeyError, griffe.AliasResolutionError):
            if isinstance(target.value, ExprName | griffe.ExprAttribute):
                return resolve(target.modules_collection[target.value.canonical_path])
    return target


def walk(path: str, target: Object) -> Iterator[tuple[str, Object]]:
    """Yield an object and all public objects in it, with the names that users write."""
    yield path, target
    for name, member in target.all_members.items():
        if target.is_module and not member.is_alias and member.is_module:
            public = not name.startswith("_")
        elif name == "__init__":  # Only a client creates locks and scopes.
            public = not path.endswith((".Lock", ".MultiLock", "Scope"))
        else:
            public = member.is_public and name not in ("__del__", "__repr__", "__slots__")
        if public or name == "__version__":
            yield from walk(f"{path}.{name}", resolve(member))


class API:
    def __init__(self, source: str, recorded: Collection[str] = ()) -> None:
        self.package = griffe.load("caddylock", search_paths=[source], allow_inspection=False)
        self.objects = dict(walk("caddylock", resolve(self.package)))
        # An object with several public names goes by the recorded one.
        paths = sorted(self.objects, key=lambda path: (path in recorded, path))
        self.names = {self.objects[path].path: path for path in paths}

    def spell(self, expression: str | Expr | None) -> str:
        """Spell a type or a value. Type aliases and constants are replaced with their values."""
        if not isinstance(expression, Expr):
            return str(expression)
        if not isinstance(expression, ExprName | griffe.ExprAttribute):
            return "".join(map(self.spell, expression.iterate(flat=False)))
        try:
            target = resolve(self.package.modules_collection[expression.canonical_path])
        except (KeyError, griffe.AliasResolutionError):
            return re.sub(r"^(typing\w*|collections\.abc)\.", "", expression.canonical_path)
        if isinstance(target, Attribute):
            variable = str(target.value).startswith(("TypeVar(", "ParamSpec("))
            return "T" if variable else self.spell(target.value)
        return self.names.get(target.path, "a private type")

    def accepts(self, annotation: str | Expr | None) -> list[str]:
        """Return one fact for each part of a union, so that the union may grow."""
        return [f"accepts {part}" for part in self.spell(annotation).split(" | ")]

    def function(self, function: Function) -> Iterator[str]:
        yield "is an async function" if "async" in function.labels else "is a function"
        yield from (f"is a {label}" for label in function.labels & {"classmethod", "staticmethod"})
        if any(str(d.value).endswith("contextmanager") for d in function.decorators):
            yield "is a context manager"
        yield f"returns {self.spell(function.returns)}"
        for position, parameter in enumerate(function.parameters):
            if parameter.name in ("self", "cls"):
                continue
            name = parameter.name
            if parameter.kind in (Kind.var_positional, Kind.var_keyword):
                name = "*args" if parameter.kind is Kind.var_positional else "**kwargs"
            elif parameter.required:
                yield f"requires {name}"
            else:
                yield f"{name} defaults to {self.spell(parameter.default)}"
            if parameter.kind in (Kind.positional_only, Kind.positional_or_keyword):
                yield f"{name} has position {position}"
            if parameter.kind in (Kind.keyword_only, Kind.positional_or_keyword):
                yield f"{name} is a keyword"
            yield from (f"{name} {fact}" for fact in self.accepts(parameter.annotation))

    def describe(self, target: Object) -> Iterator[str]:
        if isinstance(target, Module):
            yield "is a module"
        elif isinstance(target, Function):
            yield from self.function(target)
        elif isinstance(target, Class):
            yield "is a class"
            for ancestor in (target, *target.mro()):
                bases = {self.spell(base).split("[")[0] for base in ancestor.bases}
                yield from (f"extends {base}" for base in bases - {"a private type"})
            for name, member in target.all_members.items():
                if "abstractmethod" in member.labels or required_key(resolve(member)):
                    yield f"requires {name}"
        elif isinstance(target, Attribute):
            yield from self.attribute(target)

    def attribute(self, target: Attribute) -> Iterator[str]:
        if target.name == "__version__":
            yield "exists"
        elif target.parent and target.parent.is_module:
            yield from self.accepts(target.value)
        elif is_key(target):
            yield from self.accepts(target.annotation)
        else:
            yield f"has type {self.spell(target.annotation or self.assigned_type(target))}"

    def assigned_type(self, attribute: Attribute) -> str | Expr | None:
        """Return the type of the parameter in `self.name = parameter`."""
        init = attribute.parent and attribute.parent.members.get("__init__")
        if isinstance(init, Function) and str(attribute.value) in init.parameters:
            return init.parameters[str(attribute.value)].annotation
        return None

    def facts(self) -> set[str]:
        return {f"{p}: {fact}" for p, o in self.objects.items() for fact in self.describe(o)}


def is_key(member: Object) -> bool:
    """Report whether a member is a key of a TypedDict."""
    owner = member.parent
    return isinstance(owner, Class) and any(
        "TypedDict" in map(str, ancestor.bases) for ancestor in (owner, *owner.mro())
    )


def required_key(member: Object) -> bool:
    if not (isinstance(member, Attribute) and isinstance(member.parent, Class) and is_key(member)):
        return False
    marker = str(member.annotation).split("[")[0]
    total = member.parent.keywords.get("total") != "False"
    return marker == "Required" or (total and marker != "NotRequired")


def breaks(source: str, record: Path) -> Iterator[str]:
    """Yield the recorded facts that no longer hold, and the new demands on callers."""
    old = set(record.read_text().splitlines())
    names = {fact.split(":")[0] for fact in old}
    new = API(source, names).facts()
    for fact in sorted(old ^ new):
        if ": requires " not in fact and fact in old:
            yield f"no longer true: {fact}"
        elif ": requires " in fact and fact in new and fact.split(":")[0] in names:
            yield f"new: {fact}"


if __name__ == "__main__":
    step, source, *records = sys.argv[1:]
    if step == "record":
        print(*sorted(API(source).facts()), sep="\n")
    else:
        found = [f"{r}: {problem}" for r in records for problem in breaks(source, Path(r))]
        sys.exit("\n".join(found) or 0)
