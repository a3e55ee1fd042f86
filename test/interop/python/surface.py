"""Prints the public surface of the `holdfast` package on the path, one fact per line."""

import dataclasses
import inspect

import holdfast
import holdfast.fencing
import holdfast.testing


def describe_callable(name, function):
    yield name
    for position, parameter in enumerate(inspect.signature(function).parameters.values()):
        place = "keyword" if parameter.kind is parameter.KEYWORD_ONLY else position
        default = "" if parameter.default is parameter.empty else f" = {parameter.default!r}"
        yield f"{name}({place}: {parameter.name}{default})"


def describe_class(name, value):
    yield from (f"{name} is a {base.__name__}" for base in value.__mro__[1:-1])
    if dataclasses.is_dataclass(value):
        yield from (f"{name}.{field.name}" for field in dataclasses.fields(value))
    for key, member in vars(value).items():
        # Only the library constructs locks and holds.
        is_constructor = key == "__init__" and value not in (holdfast.Lock, holdfast.Hold)
        if is_constructor or not key.startswith("_") or key in ("__enter__", "__aenter__", "__call__"):
            is_function = inspect.isfunction(member)
            yield from describe_callable(f"{name}.{key}", member) if is_function else [f"{name}.{key}"]


lines = set()
for module in (holdfast, holdfast.fencing, holdfast.testing):
    for key, value in vars(module).items():
        name = f"{module.__name__}.{key}"
        is_exported = key in getattr(module, "__all__", [key]) or key == "Lock"
        if is_exported and key[0] != "_" and getattr(value, "__module__", "").startswith("holdfast"):
            lines.update((describe_class if inspect.isclass(value) else describe_callable)(name, value))
print("\n".join(sorted(lines)))
