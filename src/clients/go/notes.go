package holdfast

import (
	"context"
	"slices"
	"time"
)

// Note returns the note that the previous holder left, or the last one written through this lock. After LockAll, it is that of the first
// lock.
func (l *Lock) Note() string { return l.NoteOf(l.firstLock()) }

// NoteOf is like Note, for one lock of a multi-lock acquisition.
func (l *Lock) NoteOf(name string) string {
	resources := l.granted()
	if i := indexOf(resources, name); i >= 0 {
		return resources[i].Note
	}
	return ""
}

// Write replaces the lock's note, which the next holder receives. An empty string removes it. The note must be valid UTF-8, and the lock
// must be held exclusively. If the lock was lost, Write returns ErrLost.
func (l *Lock) Write(text string) error { return l.WriteNote(l.firstLock(), text) }

// WriteNote is like Write, for one lock of a multi-lock acquisition.
func (l *Lock) WriteNote(name, text string) error {
	if err := checkUTF8("note", text); err != nil {
		return err
	}
	i := indexOf(l.granted(), name)
	if i < 0 {
		return invalid("The hold does not include " + name + ".")
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	body := map[string]any{"note": text, "lock": l.granted()[i].name()}
	for {
		if err := l.Err(); err != nil {
			return err
		}
		body["seen"] = l.revision // Prevents a delayed duplicate from overwriting a later note.
		written, err := l.post(l.ctx, ":note", body)
		if written.Code == "note-conflict" {
			l.revision = written.Claim.Revision
			continue
		}
		if err == nil {
			l.revision = written.Revision
			l.setNote(name, text)
		}
		return err
	}
}

func (l *Lock) setNote(name, text string) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.resources[indexOf(l.resources, name)].Note = text
}

func (l *Lock) firstLock() string {
	resources := l.granted()
	return resources[max(0, slices.IndexFunc(resources, func(r resourceView) bool { return r.Lock != "" }))].name()
}

// post sends a request on the held claim, and marks the lock as lost if the response shows that it is.
func (l *Lock) post(ctx context.Context, verb string, body map[string]any) (response, error) {
	return l.postWithin(ctx, l.session.client.nodes.timeout, verb, body)
}

func (l *Lock) postWithin(ctx context.Context, timeout time.Duration, verb string, body map[string]any) (response, error) {
	r := request{method: "POST", path: "/v1/claims/" + l.claim + verb, session: l.session.id, body: body, timeout: timeout}
	result, err := l.session.request(ctx, r)
	if slices.Contains([]string{"claim-lost", "claim-ended", "session-expired"}, result.Code) {
		l.lose(err)
		err = l.Err()
	}
	return result, err
}
