package holdfasttest

import (
	"encoding/base64"
	"fmt"
	"hash/crc32"

	"example.com/holdfast"
	"example.com/holdfast/internal/fake"
)

// FakeLock returns an exclusive lock that needs no cluster, and a function that loses it. The lock excludes no other holder, keeps its
// note in memory, and has no signed sequencers.
func FakeLock(name string, fence int64) (lock *holdfast.Lock, lose func()) {
	body := "hf1." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, "test\nexclusive\n%d\ntest\n%s", fence, name))
	created, lose := fake.NewLock(name, fence, fmt.Sprintf("%s.%08x", body, crc32.ChecksumIEEE([]byte(body))))
	return created.(*holdfast.Lock), lose
}
