// Package backups has a node's share in the backups of its cluster. Sender hands the node's part of a backup to another
// member in chunks, and Last remembers the time of the last good backup across restarts.
//
// The package never contacts another node and writes no backup file.
package backups

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/messages"
	"rollcall/persistence"
)

// rowKey is the key of the stored row whose version is the time of the last good backup, in Unix milliseconds.
const rowKey = "b"

// Last is the time of the last good backup that this node knows of. Its methods are safe for concurrent use.
type Last struct {
	disk   *persistence.Store
	now    func() time.Time
	millis atomic.Int64 // 0 if there was no backup
}

// LoadLast reads the stored time and registers its metric.
func LoadLast(disk *persistence.Store, now func() time.Time, metrics prometheus.Registerer) (*Last, error) {
	l := &Last{disk: disk, now: now}
	err := disk.Rows([]byte(rowKey), func(row *messages.Row) error {
		l.millis.Store(int64(row.Version))
		return nil
	})
	metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "rollcall", Name: "backup_last_success_timestamp_seconds",
		Help: "When the last complete and verified backup of the cluster began, as far as this node knows; 0 if there was none.",
	}, func() float64 { return float64(l.millis.Load()) / 1000 }))
	return l, err
}

// Time returns the time of the last good backup, or the zero time if there was none.
func (l *Last) Time() time.Time {
	if ms := l.millis.Load(); ms != 0 {
		return time.UnixMilli(ms).UTC()
	}
	return time.Time{}
}

// Record stores the time of a good backup, unless a later one is known. A time in the future counts as now, because it
// would hide the failure of all backups until then.
func (l *Last) Record(ctx context.Context, taken time.Time) error {
	ms := min(taken.UnixMilli(), l.now().UnixMilli())
	for {
		known := l.millis.Load()
		if ms <= known {
			return nil
		}
		if l.millis.CompareAndSwap(known, ms) {
			break
		}
	}
	stored := make(chan error, 1)
	row := &messages.Row{Key: []byte(rowKey), Version: uint64(ms)}
	l.disk.CommitRow(row, func(err error) { stored <- err })
	select {
	case err := <-stored:
		return persistence.ClientError(err)
	case <-ctx.Done():
		return messages.ErrTimeout
	}
}
