package holdfast

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Test for these errors with errors.Is.
var (
	// ErrLocked means that another holder has the lock or the permits.
	ErrLocked = errors.New("the lock is not free")
	// ErrDeadlock means that the wait could never succeed because of a lock that the caller holds. The error also matches ErrLocked.
	ErrDeadlock = errors.New("deadlock")
	// ErrLost means that a lock can no longer be relied on. The work under it may have run unprotected.
	ErrLost = errors.New("lock lost")
	// ErrUnavailable means that no node served the request. The same call may succeed later.
	ErrUnavailable = errors.New("the Holdfast cluster is unavailable")
	// ErrNotRecorded means that a run-once job returned nil but was not recorded, because the record failed or the job's context had ended.
	ErrNotRecorded = errors.New("the job succeeded, but may run again because it was not recorded")
	// ErrClosed means that the client was closed.
	ErrClosed = errors.New("the Holdfast client was closed")
)

// Error is a rejected request.
type Error struct {
	Code   string // See docs/reference/errors.md.
	Reason string // Refines some codes, such as "lock-delay" for "locked".
	Detail string
	Holder string // The label of the client that holds the lock, if it was not free.
	cause  error
}

func (e *Error) Error() string { return e.Detail }

// Is matches ErrLocked and ErrDeadlock.
func (e *Error) Is(target error) bool {
	switch e.Code {
	case "locked", "wait-timeout", "superseded":
		return target == ErrLocked
	case "deadlock", "already-held":
		return target == ErrLocked || target == ErrDeadlock
	}
	return false
}

// Unwrap returns the error of the context that ended the wait, if one did.
func (e *Error) Unwrap() error { return e.cause }

// rejectionIn returns the *Error in err's chain, or nil.
func rejectionIn(err error) *Error {
	var rejection *Error
	errors.As(err, &rejection)
	return rejection
}

func hasCode(err error, codes ...string) bool {
	rejection := rejectionIn(err)
	return rejection != nil && slices.Contains(codes, rejection.Code)
}

// isSessionOver reports whether a request on a session found that the session has ended.
func isSessionOver(err error) bool { return hasCode(err, "session-expired", "not-found") }

func lostError(name string, why error) error { return fmt.Errorf("%w: %s: %w", ErrLost, name, why) }

func invalid(detail string) error { return &Error{Code: "invalid", Detail: detail} }

// notAcquired builds the error for a claim that is blocked or has ended without a grant.
func notAcquired(name, code string, claim claimView) *Error {
	e := &Error{Code: code, Reason: claim.Reason, Holder: claim.blocker(), Detail: name + " was not acquired: " + claim.Reason}
	if e.Holder != "" {
		e.Detail = name + " was not acquired: " + e.Holder + " has it"
	} else if claim.DelayedBy != nil {
		e.Detail += fmt.Sprintf(" after a hold of %s, for %v more", claim.DelayedBy, milliseconds(claim.AvailableInMs))
	}
	e.Detail = strings.Map(printable, e.Detail)
	return e
}

// printable replaces terminal control characters, because errors contain the labels of other clients.
func printable(r rune) rune {
	if unicode.IsPrint(r) {
		return r
	}
	return unicode.ReplacementChar
}

// checkUTF8 rejects a string that encoding/json would silently alter, by replacing its invalid bytes with U+FFFD.
func checkUTF8(what, value string) error {
	if utf8.ValidString(value) {
		return nil
	}
	return invalid("The " + what + " must be valid UTF-8.")
}

func checkMetadata(metadata map[string]string) error {
	for key, value := range metadata {
		if err := checkUTF8("metadata", key+"="+value); err != nil {
			return err
		}
	}
	return nil
}
