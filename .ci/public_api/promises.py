"""Turns public items into promises: each is a line of the list, and Rust that compiles as long as it is kept."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace

from .names import Item, Names
from .rustdoc import Failure, Json
from .syntax import UNNAMEABLE, Generics, Syntax, angled

AUTO_TRAITS = ("Send", "Sync", "Unpin")
# A program cannot name these traits, or cannot depend on them.
IGNORED_TRAITS = ("std::marker::StructuralPartialEq", "std::clone::TrivialClone", "TrivialClone", "std::ops::Drop")
# Stands for the name of a function in `Promise.code` and `Promise.scope`.
NAME = "§"
# Rustdoc does not know whether this holds, so it is assumed unless `not_send.txt` of a release says otherwise.
SEND = "future is Send"


@dataclass(frozen=True, order=True)
class Promise:
    """One thing that a program can rely on."""

    path: str
    # With the path, this identifies the promise in a list of exceptions.
    kind: str
    # The rest of its line in the list.
    detail: str
    # An item; or a statement or predicate, if there is a scope.
    code: str
    # The head of a function that the promises about one type share, which compiles faster than one for each.
    scope: str = ""

    @property
    def key(self) -> str:
        return f"{self.path} {self.kind}"

    @property
    def line(self) -> str:
        return self.key + self.detail


def promises(names: Names) -> list[Promise]:
    found = [Promise(path, "use", "", f"use {path} as _;") for path in names.foreign]
    for item, paths in names.paths.items():
        for path in paths:
            found += of_path(names, item, path)
        found += of_members(names, item)
    for crate, content in names.crates.items():
        for entry in content["index"].values():
            if "impl" in entry["inner"] and entry["crate_id"] == 0:
                found += of_impl(names, names.item(crate, entry["id"]))
    return sorted(set(found))


def of_path(names: Names, item: Item, path: str) -> Iterator[Promise]:
    syntax, first = Syntax(names, item.crate), names.paths[item][0]
    same = "" if path == first else f" = {first}"
    match item.kind:
        case "function":
            yield from of_function(syntax, item, path, path, Generics())
        case "constant":
            type = syntax.type(item.inner["type"])
            yield Promise(path, "const", f": {type}", f"const _: {inferred(type)} = {path};")
        case "static":
            type = syntax.pointee(item.inner["type"])
            yield Promise(path, "static", f": {type}", f"fn {NAME}() {{ let _: *const {type} = &raw const {path}; }}")
        case "struct" | "enum" | "type_alias":
            generics = syntax.generics(item.inner["generics"])
            is_alias = item.kind == "type_alias"
            target = syntax.type(item.inner["type"]) if is_alias else first + generics.arguments
            head = f"fn {NAME}{generics.declaration}(v: *const {path}{generics.arguments}){generics.where}"
            code = f"{head} {{ let _: *const {inferred(target)} = v; }}"
            detail = f"{generics.declaration}{generics.where}{f' = {target}' if is_alias else same}"
            yield Promise(path, "type" if is_alias else item.kind, detail, code)
            # An alias could not stand in for these.
            if item.kind == "enum":
                yield Promise(path, "variants can be imported", "", f"const _: () = {{ use {path}::*; }};")
            elif item.kind == "struct" and "plain" not in item.inner["kind"] and has_literal(names, item):
                value = path + (f"::{generics.arguments}" if generics.parameters else "")
                code = f"fn {NAME}{generics.declaration}(){generics.where} {{ let _ = {value}; }}"
                yield Promise(path, "constructor", "", code)
        case "trait":
            generics, supertraits = syntax.generics(item.inner["generics"]), syntax.bounds(item.inner["bounds"])
            detail = f"{generics.declaration}{f': {supertraits}' if supertraits else ''}{generics.where}"
            yield Promise(path, "trait", same or detail, f"use {path} as _;")
        case "module" | "macro" | "variant":
            yield Promise(path, item.kind, same, f"use {path} as _;")
        case kind:
            raise Failure(f"{path}: items of the kind `{kind}` are new: add them to .ci/public_api/promises.py")


def of_members(names: Names, item: Item) -> Iterator[Promise]:
    if item.kind == "trait":
        yield from of_trait(names, item)
    if item.kind not in ("struct", "enum"):
        return
    path = names.paths[item][0]
    generics = Syntax(names, item.crate).generics(item.inner["generics"])
    own = path + generics.arguments
    syntax = Syntax(names, item.crate).with_self(own)
    scope = f"fn {NAME}{generics.declaration}(v: &{own}){generics.where}"
    if item.kind == "struct":
        for member in fields(names, item):
            if member.is_public:
                type = syntax.pointee(member.inner)
                code = f"let _: *const {inferred(type)} = &raw const v.{member.name};"
                yield Promise(f"{path}.{member.name}", "field", f": {type}", code, scope)
        if has_literal(names, item):
            yield Promise(path, "literal", "", f"let _: {own} = {literal(names, item, path)};", scope)
        return
    variants = names.children(item, item.inner["variants"])
    for variant in variants:
        if variant.is_internal and not item.is_exhaustive:
            continue
        name = f"{path}::{variant.name}"
        yield Promise(name, "variant", "", f"if let {pattern(variant, name)} = *v {{}}", scope)
        if variant.is_exhaustive:
            yield Promise(name, "literal", "", f"let _: {own} = {literal(names, variant, name)};", scope)
        for member in fields(names, variant):
            type = syntax.pointee(member.inner)
            code = f"if let {name} {{ {member.name}: f, .. }} = v {{ let _: *const {inferred(type)} = &raw const *f; }}"
            yield Promise(f"{name}.{member.name}", "field", f": {type}", code, scope)
        if discriminant := variant.inner["discriminant"]:
            value = discriminant["value"]
            yield Promise(name, "discriminant", f" = {value}", f"const _: () = assert!({name} as i128 == {value});")
    if item.is_exhaustive:
        arms = " ".join(pattern(variant, f"{path}::{variant.name}") + " => {}" for variant in variants)
        yield Promise(path, "exhaustive", "", f"match *v {{ {arms} }}", scope)


def fields(names: Names, item: Item) -> list[Item]:
    """Those of a struct or of a variant, private ones included."""
    kind = item.inner["kind"]
    if isinstance(kind, str):
        return []
    ((shape, inner),) = kind.items()
    return names.children(item, inner if shape == "tuple" else inner["fields"])


def has_literal(names: Names, struct: Item) -> bool:
    return struct.is_exhaustive and all(member.is_public for member in fields(names, struct))


def pattern(variant: Item, path: str) -> str:
    kind = variant.inner["kind"]
    if "struct" in kind or not variant.is_exhaustive:
        return f"{path} {{ .. }}"
    return f"{path}(..)" if "tuple" in kind else path


def literal(names: Names, item: Item, path: str) -> str:
    kind, members = item.inner["kind"], fields(names, item)
    if isinstance(kind, str):
        return path
    if "tuple" in kind:
        return f"{path}({', '.join('any()' for _ in members)})"
    return f"{path} {{ {', '.join(f'{member.name}: any()' for member in members)} }}"


def of_impl(names: Names, impl: Item) -> Iterator[Promise]:
    inner = impl.inner
    if inner["is_negative"]:
        return
    syntax = Syntax(names, impl.crate, elided="'own")
    own = syntax.type(inner["for"])
    syntax = syntax.with_self(own)
    trait = syntax.path(inner["trait"]) if inner["trait"] else ""
    is_ignored = trait not in AUTO_TRAITS if inner["is_synthetic"] else trait in IGNORED_TRAITS
    if UNNAMEABLE in own + trait or is_ignored:
        return
    generics = syntax.generics(inner["generics"]) + Generics(("'own",) if "'own" in own + trait else ())
    owner = names.resolve(impl.crate, inner["for"]["resolved_path"]["id"]) if inner["is_synthetic"] else None
    if isinstance(owner, Item):
        # Rustdoc leaves out the bounds that the type itself has.
        generics += Generics((), syntax.generics(owner.inner["generics"]).predicates)
    path = subject(syntax, inner)
    members = names.children(impl, inner["items"])
    if not trait:
        syntax = replace(syntax, elided="'_")
        for member in members:
            name, qualified = f"{path}::{member.name}", f"<{own}>::{member.name}"
            if member.is_public and member.kind == "function":
                yield from of_function(syntax, member, name, qualified, generics)
            elif member.is_public:
                yield of_associated_constant(syntax, member, name, qualified, generics)
        return
    types = (f"{one.name} = {syntax.type(one.inner['type'])}" for one in members if one.kind == "assoc_type")
    bound = syntax.path(inner["trait"], [type for type in types if UNNAMEABLE not in type])
    kind = f"impl {trait}" if own == path else f"impl {trait} for {own}"
    detail = ("" if bound == trait else f" as {bound}") + generics.where
    if not generics.parameters:
        yield Promise(path, kind, detail, bound, f"fn {NAME}() where {own}:")
        return
    # A predicate with parameters would be assumed. A supertrait has to be proved.
    declaration, where = generics.declaration, generics.where
    holds = f"trait Holds{declaration}: {bound}{where} {{}}"
    code = f"const _: () = {{ {holds} impl{declaration} Holds{generics.arguments} for {own}{where} {{}} }};"
    yield Promise(path, kind, detail, code)


def subject(syntax: Syntax, impl: Json) -> str:
    """The path under which an implementation is listed: the first item of the workspace in its head."""
    heads = [syntax.type(impl["for"]), syntax.path(impl["trait"]) if impl["trait"] else ""]
    paths: list[str] = re.findall(r"\w+(?:::\w+)+", " ".join(heads))
    return next(path for path in paths if path.split("::")[0] in syntax.names.crates)


def of_associated_constant(syntax: Syntax, item: Item, path: str, qualified: str, generics: Generics) -> Promise:
    type = syntax.type(item.inner["type"])
    code = f"fn {NAME}{generics.declaration}(){generics.where} {{ let _: {inferred(type)} = {qualified}; }}"
    return Promise(path, "const", f": {type}", code)


def of_function(syntax: Syntax, item: Item, path: str, callee: str, outer: Generics) -> Iterator[Promise]:
    """A function with the same signature that calls this one."""
    own, header, signature = syntax.generics(item.inner["generics"]), item.inner["header"], item.inner["sig"]
    inputs = [syntax.type(type) for _, type in signature["inputs"]]
    output = syntax.returns(signature["output"])
    qualifier = "const " if header["is_const"] else "async " if header["is_async"] else ""
    is_method = bool(inputs) and signature["inputs"][0][0] == "self"
    listed = [f"self: {inputs[0]}", *inputs[1:]] if is_method else inputs
    detail = f"{own.declaration}({', '.join(listed)}){output}{Generics((), outer.predicates + own.predicates).where}"
    detail = detail + (f" [{qualifier.strip()}]" if qualifier else "")

    generics = outer + own
    if is_method and inputs[0].startswith("&") and not inputs[0].startswith("&'"):
        # What is elided in the result borrows from `self`, which is an ordinary argument here.
        inputs[0] = f"&'this {inputs[0][1:]}"
        output = replace(syntax, elided="'this").returns(signature["output"])
        generics += Generics(("'this",))
    types = angled(name for name in own.names if not name.startswith("'"))
    callee += f"::{types}" if types else ""
    arguments = ["any()" if UNNAMEABLE in type else f"a{number}" for number, type in enumerate(inputs)]
    parameters = ", ".join(f"{name}: {type}" for name, type in zip(arguments, inputs, strict=True) if name != "any()")
    call = f"{callee}({', '.join(arguments)})"
    body = f"{call}.await" if header["is_async"] else call
    if UNNAMEABLE in output:
        body, output = f"let _: {inferred(output.removeprefix(' -> '))} = {body};", ""
    if any(type.startswith(f"impl {UNNAMEABLE}") for type in inputs):
        # The compiler cannot infer such an argument. The earlier release, in which it had a plain type, holds the call.
        body = "any()"
    code = f"{qualifier}fn {NAME}{generics.declaration}({parameters}){output}{generics.where} {{ {body} }}"
    yield Promise(path, "fn", detail, code)
    # With a generic owner, such as a gRPC client, it depends on associated types of its parameters.
    if header["is_async"] and not any(name.isidentifier() for name in outer.parameters):
        # Given arguments that can be sent to another thread.
        sendable = tuple(f"{name}: Send + Sync" for name in generics.parameters if name.isidentifier())
        parameters = parameters.replace(": impl ", ": impl Send + Sync + ")
        head = f"fn {NAME}{generics.declaration}({parameters}){(generics + Generics((), sendable)).where}"
        yield Promise(path, SEND, "", f"{head} {{ is_send({call}) }}")


def inferred(type: str) -> str:
    """Leaves to the compiler what a program cannot name."""
    return re.sub(re.escape(UNNAMEABLE) + r"\w+(<[^<>]*>)?", "_", type)


def of_trait(names: Names, trait: Item) -> Iterator[Promise]:
    path = names.paths[trait][0]
    generics = Syntax(names, trait.crate).generics(trait.inner["generics"])
    own_trait = path + generics.arguments
    syntax = Syntax(names, trait.crate, {"Self": "This"}, own_trait=own_trait)
    outer = generics + Generics(("This",), (f"This: {own_trait}",))
    members = [member for member in names.children(trait, trait.inner["items"]) if not member.is_internal]
    for member in members:
        name, qualified = f"{path}::{member.name}", f"<This as {own_trait}>::{member.name}"
        if member.kind == "function":
            (promise,) = of_function(syntax, member, name, qualified, outer)
        elif member.kind == "assoc_const":
            promise = of_associated_constant(syntax, member, name, qualified, outer)
        else:
            bounds = syntax.bounds(member.inner["bounds"])
            holds = f"fn holds<This: {own_trait}, T: {bounds}>() {{}} holds::<This, {qualified}>()"
            code = f"fn {NAME}{outer.declaration}(){outer.where} {{ {holds} }}"
            promise = Promise(name, "type", f": {bounds}" if bounds else "", code)
        yield replace(promise, detail=promise.detail + (" [required]" if is_required(member) else " [provided]"))
    for supertrait in map(syntax.bound, trait.inner["bounds"]):
        if UNNAMEABLE not in supertrait:
            holds = f"fn holds<T: {supertrait}>() {{}} holds::<This>()"
            code = f"fn {NAME}{outer.declaration}(){outer.where} {{ {holds} }}"
            yield Promise(path, f"implies {supertrait}", "", code)
    types = [member.name for member in members if member.kind == "assoc_type"]
    if trait.inner["is_dyn_compatible"]:
        bound = path + angled([*generics.names, *(f"{name} = {name}" for name in types)])
        declaration = (generics + Generics(tuple(types))).declaration
        yield Promise(path, "dyn", "", f"fn {NAME}{declaration}(v: &dyn {bound}){generics.where} {{}}")
    code = implementation(syntax, trait, [member for member in members if is_required(member)])
    if UNNAMEABLE not in code:
        yield Promise(path, "can be implemented", "", code)
        # Overriding a method depends on its exact signature, calling it does not.
        code = implementation(syntax, trait, members)
        if UNNAMEABLE not in code and not all(map(is_required, members)):
            yield Promise(path, "can be overridden", "", code)


def is_required(member: Item) -> bool:
    default = {"function": "has_body", "assoc_const": "value", "assoc_type": "type"}[member.kind]
    return not member.inner[default]


def implementation(syntax: Syntax, trait: Item, members: list[Item]) -> str:
    """Implements a trait for a type whose parameters supply the associated types, given that it has the supertraits."""
    syntax = syntax.with_self("Self")
    types = [member for member in members if member.kind == "assoc_type"]
    parameters = ["Own", *(f"Own{member.name}" for member in types)]
    bounds = [("Self", trait.inner["bounds"]), *((f"Own{member.name}", member.inner["bounds"]) for member in types)]
    predicates = [f"{name}: {syntax.bounds(bound)}" for name, bound in bounds if bound]
    generics = syntax.generics(trait.inner["generics"]) + Generics(tuple(parameters), tuple(predicates))
    items = " ".join(implemented(syntax, member) for member in members)
    head = f"impl{generics.declaration} {syntax.own_trait} for Mine{angled(parameters)}{generics.where}"
    return f"const _: () = {{ struct Mine{angled(parameters)}({', '.join(parameters)}); {head} {{ {items} }} }};"


def implemented(syntax: Syntax, member: Item) -> str:
    if member.kind == "assoc_type":
        return f"type {member.name} = Own{member.name};"
    if member.kind == "assoc_const":
        return f"const {member.name}: {syntax.type(member.inner['type'])} = any();"
    generics, signature = syntax.generics(member.inner["generics"]), member.inner["sig"]
    inputs = (f"{'self' if name == 'self' else '_'}: {syntax.type(type)}" for name, type in signature["inputs"])
    output = syntax.returns(signature["output"])
    # An opaque result needs a type that has its bounds.
    opaque = {"impl std::future::Future": "std::future::pending()", "impl std::iter::Iterator": "std::iter::empty()"}
    body = next((value for bound, value in opaque.items() if output.startswith(f" -> {bound}")), "any()")
    head = f"{'async ' if member.inner['header']['is_async'] else ''}fn {member.name}"
    return f"{head}{generics.declaration}({', '.join(inputs)}){output}{generics.where} {{ {body} }}"
