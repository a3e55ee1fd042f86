// Package fake lets package holdfasttest construct a lock, without a constructor in the API of package holdfast.
package fake

// NewLock is set by package holdfast. It returns a *holdfast.Lock.
var NewLock func(name string, fence int64, sequencer string) (lock any, lose func())
