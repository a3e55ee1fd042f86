"""Adds each wait, grant, release and loss of a lock to the caller's OpenTelemetry span."""

from opentelemetry import trace

from holdfast import Holdfast, LockEvent


def record(event: LockEvent) -> None:
    span = trace.get_current_span()
    span.add_event(f"lock {event.kind}", {"name": event.name, "waited": event.waited, "held": event.held})


tracer = trace.get_tracer(__name__)
with Holdfast(on_lock=record) as holdfast, tracer.start_as_current_span("report"), holdfast.lock("traced"):
    print("held")
