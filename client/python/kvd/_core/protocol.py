"""The messages of kvd.v1. They are built from descriptors, in a private pool, so that they work
with any version of protobuf and beside a program's own generated code."""
import pkgutil
from collections.abc import Mapping, Sequence
from types import SimpleNamespace
from typing import Any

from google.protobuf import descriptor_pb2, message_factory

Message = Any

_FILES = descriptor_pb2.FileDescriptorSet.FromString(
    pkgutil.get_data("kvd._core", "protocol.binpb")).file
_CLASSES = message_factory.GetMessages(list(_FILES))

v1 = SimpleNamespace(**{name.removeprefix("kvd.v1."): cls for name, cls in _CLASSES.items()})
RequestItem = type(v1.PipelineRequest().items.add())

RESPONSE_TYPES = {f"{service.name}/{method.name}": _CLASSES[method.output_type[1:]]
                  for file in _FILES for service in file.service for method in service.method}


def to_dict(message: Message) -> dict[str, Any]:
    """Unlike protobuf's JSON mapping, keeps integers and bytes. Enums become lowercase names."""
    def convert(field: Any, value: Any) -> Any:
        if isinstance(value, Mapping):
            return dict(value)
        if isinstance(value, Sequence) and not isinstance(value, (str, bytes)):
            return [convert(field, item) for item in value]
        if field.enum_type and value in field.enum_type.values_by_number:
            return field.enum_type.values_by_number[value].name.lower()
        return to_dict(value) if field.message_type else value

    return {field.name: convert(field, getattr(message, field.name))
            for field in message.DESCRIPTOR.fields
            if not field.containing_oneof or message.HasField(field.name)}
