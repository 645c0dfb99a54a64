package backup_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"rollcall/persistence"
	. "rollcall/persistence/storetest"
	"rollcall/test/testkit"
)

func BenchmarkBackupAndRestore(b *testing.B) {
	for _, size := range []int{200, 20_000} {
		b.Run(fmt.Sprint("users=", size), func(b *testing.B) {
			s := OpenStore(b, TestConfig(b))
			for some := range slices.Chunk(richUsers(size, time.Now()), 100) {
				MergeAll(b, s, some...)
			}
			b.Run("backup", func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					b.SetBytes(int64(len(BackedUp(b, s, Only))))
				}
			})
			b.Run("restore", func(b *testing.B) {
				c := persistence.RestoreConfig{
					Dir: filepath.Join(b.TempDir(), "data"), Files: []string{File(b, BackedUp(b, s, Only))}, Store: persistence.Config{Ballast: -1},
				}
				b.ReportAllocs()
				for b.Loop() {
					report, err := persistence.Restore(b.Context(), c)
					if err != nil || report.Users != size {
						b.Fatalf("restored %d users: %v", report.Users, err)
					}
					testkit.Must(b, os.RemoveAll(c.Dir))
				}
			})
		})
	}
}
