"""Lists the services, fields and enum values of a `FileDescriptorSet`, as `chaos/released/tests/wire.rs` does."""

from collections.abc import Iterator

LABELS = {1: "optional", 2: "required", 3: "repeated"}
# By their numbers in `FieldDescriptorProto.Type`.
TYPES = (
    *("", "double", "float", "int64", "uint64", "int32", "fixed64", "fixed32", "bool", "string"),
    *("group", "message", "bytes", "uint32", "enum", "sfixed32", "sfixed64", "sint32", "sint64"),
)


class Message:
    """A decoded protobuf message. The field numbers below are those of `descriptor.proto`."""

    def __init__(self, data: bytes) -> None:
        self.numbers: dict[int, int] = {}
        self.strings: dict[int, list[bytes]] = {}
        at = 0
        while at < len(data):
            key, at = varint(data, at)
            value, at = varint(data, at)
            if key & 7 == 0:
                self.numbers[key >> 3] = value
            else:
                assert key & 7 == 2, "descriptors have no fields of fixed width"
                self.strings.setdefault(key >> 3, []).append(data[at : at + value])
                at += value

    def text(self, number: int) -> str:
        return self.strings.get(number, [b""])[-1].decode()

    def messages(self, number: int) -> list["Message"]:
        return [Message(data) for data in self.strings.get(number, [])]


def varint(data: bytes, at: int) -> tuple[int, int]:
    value = shift = 0
    while True:
        value |= (data[at] & 0x7F) << shift
        at, shift = at + 1, shift + 7
        if data[at - 1] < 0x80:
            return value, at


def lines(descriptors: bytes) -> list[str]:
    found: list[str] = []
    for file in Message(descriptors).messages(1):
        package = file.text(2)
        found += of_types(package, file.messages(4), file.messages(5))
        for service in file.messages(6):
            for method in service.messages(2):
                request = ("stream " if method.numbers.get(5) else "") + method.text(2)
                response = ("stream " if method.numbers.get(6) else "") + method.text(3)
                found.append(f"{package}.{service.text(1)}/{method.text(1)} rpc ({request}) returns ({response})")
    return sorted(found)


def of_types(scope: str, messages: list[Message], enums: list[Message]) -> Iterator[str]:
    for enum in enums:
        for value in enum.messages(2):
            yield f"{scope}.{enum.text(1)}.{value.text(1)} = {value.numbers.get(2, 0)}"
    for message in messages:
        name = f"{scope}.{message.text(1)}"
        yield f"{name} message"
        oneofs = message.messages(8)
        for field in message.messages(2):
            label, type = LABELS[field.numbers[4]], field.text(6) or TYPES[field.numbers[5]]
            oneof = f" in {oneofs[field.numbers[9]].text(1)}" if 9 in field.numbers else ""
            yield f"{name}.{field.text(1)} = {field.numbers[3]}: {label} {type}{oneof}"
        yield from of_types(name, message.messages(3), message.messages(4))
