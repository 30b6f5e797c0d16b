"""Writes the types and generics of rustdoc's JSON as Rust that compiles outside of the workspace."""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from .names import Item, Names
from .rustdoc import Failure, Json

# Stands before the name of a type or trait that has no public path.
UNNAMEABLE = "?::"


@dataclass(frozen=True)
class Generics:
    """Generic parameters, with all their bounds in the `where` clause."""

    parameters: tuple[str, ...] = ()
    predicates: tuple[str, ...] = ()

    def __add__(self, other: "Generics") -> "Generics":
        return Generics(self.parameters + other.parameters, self.predicates + other.predicates)

    @property
    def names(self) -> list[str]:
        return [parameter.removeprefix("const ").split(":")[0] for parameter in self.ordered]

    @property
    def ordered(self) -> list[str]:
        return sorted(self.parameters, key=lambda parameter: not parameter.startswith("'"))

    @property
    def declaration(self) -> str:
        return angled(self.ordered)

    @property
    def arguments(self) -> str:
        return angled(self.names)

    @property
    def where(self) -> str:
        return f" where {', '.join(self.predicates)}" if self.predicates else ""


@dataclass(frozen=True)
class Syntax:
    """Writes what one crate says."""

    names: Names
    crate: str
    # What stands for `Self` and for other parameters.
    substitutes: dict[str, str] = field(default_factory=dict)
    # What stands for an elided lifetime.
    elided: str = "'_"
    # The trait that `Self::Name` refers to.
    own_trait: str = ""
    # The bounds of parameters by parameter and trait, since `T::Name` can become ambiguous among more bounds.
    traits: dict[tuple[str, int], Json] = field(default_factory=dict)

    def with_self(self, own: str) -> "Syntax":
        return replace(self, substitutes={**self.substitutes, "Self": own})

    def type(self, type: Json) -> str:
        ((kind, inner),) = type.items()
        match kind:
            case "resolved_path":
                return self.path(inner)
            case "generic":
                return self.substitutes.get(inner, str(inner))
            case "primitive":
                return "!" if inner == "never" else str(inner)
            case "tuple":
                return f"({self.types(inner)}{',' if len(inner) == 1 else ''})"
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "borrowed_ref":
                lifetime = self.lifetime(inner["lifetime"] or "'_")
                prefix = ("" if lifetime == "'_" else f"{lifetime} ") + ("mut " if inner["is_mutable"] else "")
                return f"&{prefix}{self.pointee(inner['type'])}"
            case "raw_pointer":
                return f"*{'mut' if inner['is_mutable'] else 'const'} {self.pointee(inner['type'])}"
            case "impl_trait":
                return f"impl {self.bounds(inner)}"
            case "dyn_trait":
                bounds = [self.binder(one["generic_params"]) + self.path(one["trait"]) for one in inner["traits"]]
                lifetime_bound = [self.lifetime(inner["lifetime"])] if inner["lifetime"] else []
                return "dyn " + " + ".join(bounds + lifetime_bound)
            case "function_pointer":
                inputs = [type for _, type in inner["sig"]["inputs"]]
                return f"{self.binder(inner['generic_params'])}fn{self.call(inputs, inner['sig']['output'])}"
            case "qualified_path":
                owner, member = self.type(inner["self_type"]), inner["name"] + self.arguments(inner["args"])
                if inner["trait"] and inner["trait"]["path"]:
                    return f"<{owner} as {self.path(inner['trait'])}>::{member}"
                if inner["trait"] and (bound := self.traits.get((owner, inner["trait"]["id"]))):
                    given = (bound["args"] or {}).get("angle_bracketed", {}).get("args", [])
                    trait = self.path({**bound, "args": None}) + angled(map(self.argument, given))
                    return f"<{owner} as {trait}>::{member}"
                if inner["self_type"] == {"generic": "Self"} and self.own_trait:
                    return f"<{owner} as {self.own_trait}>::{member}"
                return f"{owner}::{member}"
        raise Failure(f"types of the kind `{kind}` are new to the public API: add them to .ci/public_api/syntax.py")

    def types(self, types: list[Json]) -> str:
        return ", ".join(map(self.type, types))

    def pointee(self, type: Json) -> str:
        text = self.type(type)
        return f"({text})" if text.startswith(("dyn ", "impl ")) and " + " in text else text

    def returns(self, type: Json | None) -> str:
        return f" -> {self.type(type)}" if type else ""

    def call(self, inputs: list[Json], output: Json | None) -> str:
        """The arguments of `fn` or `Fn`, in which lifetimes are elided anew."""
        inner = replace(self, elided="'_")
        return f"({inner.types(inputs)}){f' -> {inner.pointee(output)}' if output else ''}"

    def lifetime(self, name: str) -> str:
        return self.elided if name == "'_" else self.substitutes.get(name, name)

    def path(self, path: Json, constraints: Iterable[str] = ()) -> str:
        target = self.names.resolve(self.crate, path["id"])
        if target is None:
            name = UNNAMEABLE + str(path["path"])
        elif isinstance(target, str):
            name = target
        elif target in self.names.paths:
            name = self.names.paths[target][0]
        elif target.kind == "type_alias":
            return self.expand(target, path["args"])
        else:
            name = UNNAMEABLE + target.name
        return name + self.arguments(path["args"], constraints)

    def expand(self, alias: Item, arguments: Json | None) -> str:
        given = arguments["angle_bracketed"]["args"] if arguments else []
        parameters = [parameter["name"] for parameter in alias.inner["generics"]["params"]]
        substitutes = dict(zip(parameters, map(self.argument, given), strict=False))
        return Syntax(self.names, alias.crate, substitutes).type(alias.inner["type"])

    def arguments(self, arguments: Json | None, constraints: Iterable[str] = ()) -> str:
        if not arguments:
            return angled(constraints)
        if "parenthesized" in arguments:
            return self.call(arguments["parenthesized"]["inputs"], arguments["parenthesized"]["output"])
        inner = arguments["angle_bracketed"]
        return angled([*map(self.argument, inner["args"]), *map(self.constraint, inner["constraints"]), *constraints])

    def argument(self, argument: Json) -> str:
        if "lifetime" in argument:
            return self.lifetime(argument["lifetime"])
        return self.type(argument["type"]) if "type" in argument else str(argument["const"]["expr"])

    def constraint(self, constraint: Json) -> str:
        name, binding = constraint["name"] + self.arguments(constraint["args"]), constraint["binding"]
        if "equality" in binding:
            return f"{name} = {self.type(binding['equality']['type'])}"
        return f"{name}: {self.bounds(binding['constraint'])}"

    def bounds(self, bounds: list[Json]) -> str:
        return " + ".join(map(self.bound, bounds))

    def bound(self, bound: Json) -> str:
        if "outlives" in bound:
            return self.lifetime(bound["outlives"])
        if "use" in bound:
            captured = (self.lifetime(name) for argument in bound["use"] for name in argument.values())
            return f"use<{', '.join(captured)}>"
        inner = bound["trait_bound"]
        maybe = "?" if inner["modifier"] == "maybe" else ""
        return self.binder(inner["generic_params"]) + maybe + self.path(inner["trait"])

    def binder(self, parameters: list[Json]) -> str:
        return f"for{angled(parameter['name'] for parameter in parameters)} " if parameters else ""

    def generics(self, generics: Json) -> Generics:
        parameters: list[str] = []
        predicates: list[tuple[str, str]] = []
        for parameter in generics["params"]:
            name, ((kind, inner),) = parameter["name"], parameter["kind"].items()
            if kind == "const":
                parameters.append(f"const {name}: {self.type(inner['type'])}")
            elif kind == "lifetime" and name != "'_":
                parameters.append(name)
                predicates.append((name, " + ".join(inner["outlives"])))
            elif kind == "type" and not inner["is_synthetic"]:
                parameters.append(name)
                predicates.append((name, self.bounds(inner["bounds"])))
        known = replace(self, traits={})
        for predicate in generics["where_predicates"]:
            if inner := predicate.get("bound_predicate"):
                subject = self.binder(inner["generic_params"]) + known.type(inner["type"])
                predicates.append((subject, known.bounds(inner["bounds"])))
                paths = (bound["trait_bound"]["trait"] for bound in inner["bounds"] if "trait_bound" in bound)
                known.traits.update({(subject, path["id"]): path for path in paths})
            else:
                inner = predicate["lifetime_predicate"]
                predicates.append((inner["lifetime"], " + ".join(inner["outlives"])))
        return Generics(tuple(parameters), tuple(f"{subject}: {bounds}" for subject, bounds in predicates if bounds))


def angled(items: Iterable[str]) -> str:
    text = ", ".join(items)
    return f"<{text}>" if text else ""
