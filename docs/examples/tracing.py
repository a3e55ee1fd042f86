"""Adds each wait, grant, release and loss of a lock to the caller's OpenTelemetry span."""

from opentelemetry import trace

from holdfast import Holdfast, LockEvent


def record(event: LockEvent) -> None:
    attributes = {"lock.name": event.name, "lock.waited": event.waited, "lock.held": event.held}
    trace.get_current_span().add_event(f"lock {event.kind}", attributes)


tracer = trace.get_tracer(__name__)
with Holdfast(on_lock=record) as holdfast, tracer.start_as_current_span("report"), holdfast.lock("traced"):
    print("held")
