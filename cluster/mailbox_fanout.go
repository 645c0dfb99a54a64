package cluster

import "math/bits"

// PostAll is Post to up to 64 mailboxes of one node, with one visit to each run queue. refused gets the index
// of each that is nil or has not taken the message.
func PostAll(boxes []*Mailbox, msg any, refused func(i int)) {
	var queues [64]*runQueue
	for i, m := range boxes { // before any lock, so that the waits for memory overlap
		if m != nil {
			queues[i] = &m.node.run.queues[m.queue]
		}
	}
	var woken, failed uint64 // a bit for each
	for i, m := range boxes {
		if taken, wake := m.offer(msg); !taken {
			failed |= 1 << i
		} else if wake {
			woken |= 1 << i
		}
	}
	for woken != 0 {
		first := bits.TrailingZeros64(woken)
		last := &boxes[first].link
		woken &= woken - 1
		for rest := woken; rest != 0; rest &= rest - 1 {
			if i := bits.TrailingZeros64(rest); queues[i] == queues[first] {
				last.next = &boxes[i].link
				last, woken = last.next, woken&^(1<<i)
			}
		}
		queues[first].pushChain(&boxes[first].link, last)
	}
	for ; failed != 0; failed &= failed - 1 {
		refused(bits.TrailingZeros64(failed))
	}
}

// offer is Post, but with wake it is the caller who puts the mailbox into its run queue.
func (m *Mailbox) offer(msg any) (taken, wake bool) {
	if m == nil {
		return false, false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	was := m.running
	m.running = true
	taken = m.post(msg) == nil
	wake = taken && m.started && !was
	m.running = was || wake
	return taken, wake
}
