package user

import (
	"slices"
	"sync"
	"time"

	"rollcall/actors/env"
	"rollcall/actors/online"
	"rollcall/actors/owed"
	"rollcall/cluster/mailbox"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/presence"
)

// maxInquiryUsers bounds the users whose questions share a message.
const maxInquiryUsers = 256

// inquiry is one user's question to all gateways. It returns to the user's mailbox with the answers.
type inquiry struct {
	mailbox  *mailbox.Mailbox
	user     presence.UserID
	stalls   uint32
	sessions []askedSession
}

type askedSession struct {
	online.Asked
	key       presence.Key
	contested bool
	answers   []*messages.SessionAnswer
}

// inquire asks the gateways about the user's sessions if that is due. Otherwise it returns when it will be, or the zero time.
func (u *user) inquire(now time.Time) time.Time {
	s := &u.sessions
	var due time.Time
	for one := range s.open() {
		f := s.factsOf(one, now)
		due = earliest(due, s.inquirer.Due(one, &f))
	}
	if due.IsZero() || due.After(now) {
		return due
	}

	f := s.facts("", now)
	q := &inquiry{mailbox: u.mailbox, user: u.record.id, stalls: u.owner.Stalls.Count()}
	for one := range s.open() {
		asked := online.Asked{Began: f.ClusterNow(), About: one.Statement()}
		q.sessions = append(q.sessions, askedSession{Asked: asked, key: one.Key, contested: one.State.IsContested()})
	}
	s.inquirer.Begin()
	u.owner.inquiries.add(q)
	return time.Time{}
}

// onInquiryDone applies the gateways' answers, and ends the sessions that nobody holds.
func (u *user) onInquiryDone(q *inquiry) {
	s, now := &u.sessions, u.owner.Now()
	s.inquirer.End()
	ends := &pendingCommit{origin: byTime}
	if s.inDoubt(now) {
		// The other owner's version has not been outbid yet.
		ends.duty = owed.IfOnline
	}

	// A device that has just left can answer no ping, so an answer itself must refute another owner's guess.
	for _, asked := range q.sessions {
		for _, a := range asked.answers {
			answer := online.Stated{Word: messages.ToStatement(a.Statement), LastActive: a.LastActive, Heard: a.Heard}
			if f, _ := s.hear(s.of(asked.key), answer, now); f != nil {
				u.commit(f)
			}
		}
	}

	// After a pause of this process, and while the node is cut off, a missing answer proves nothing.
	if q.stalls == u.owner.Stalls.Count() && !s.holders.cutOff.Load() {
		for _, asked := range q.sessions {
			ends.elements = append(ends.elements, s.judge(asked.key, asked.Asked, now)...)
		}
	}
	if len(ends.elements) > 0 {
		u.commit(ends)
	}
	if s.inDoubt(now) {
		s.inquirer.Pause(now)
	}
}

// inquiries sends the questions of this node's users. Those that are asked at about the same time share their messages.
type inquiries struct {
	env     *env.Env
	holders *holders

	mu      sync.Mutex
	waiting []*inquiry // at most one of each active user
}

func (all *inquiries) add(q *inquiry) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.waiting = append(all.waiting, q)
	if len(all.waiting) == 1 {
		all.env.Node.Go(all.flush)
	}
}

func (all *inquiries) flush() {
	all.mu.Lock()
	waiting := all.waiting
	all.waiting = nil
	all.mu.Unlock()
	for users := range slices.Chunk(waiting, maxInquiryUsers) {
		all.send(users)
	}
}

func (all *inquiries) send(users []*inquiry) {
	node, m, round := all.env.Node, &messages.SessionInquiry{}, &inquiryRound{users: users}
	for _, q := range users {
		for i := range q.sessions {
			_, endpoint := q.sessions[i].key.Split()
			m.Questions = append(m.Questions, &messages.SessionQuestion{User: messages.FromUser(q.user), Endpoint: endpoint, Contested: q.sessions[i].contested})
			round.sessions = append(round.sessions, &q.sessions[i])
		}
	}
	names := []string{node.Name}
	for _, g := range node.Table().Members {
		if g.ID != node.ID && g.Roles&topology.Gateway != 0 {
			names = append(names, g.Name())
		}
	}
	round.unanswered = len(names)
	for _, s := range round.sessions {
		s.Reached = slices.Contains(names, s.About.Gateway)
	}
	for _, name := range names {
		node.AskNode(topology.NodeOf(name), m, online.AnswerTime, func(answer any, _ error) {
			report, _ := answer.(*messages.SessionReport)
			if report != nil {
				all.holders.hear(report.Gateway, all.holders.now())
				all.holders.learnLosses(report.LostGateways)
				all.holders.expectLogins(report.LoginsExpectedMs)
			}
			round.note(report)
		})
	}
}

// inquiryRound collects the answers to one message.
type inquiryRound struct {
	users []*inquiry

	mu         sync.Mutex
	sessions   []*askedSession // in the order of the questions
	unanswered int
}

// note records a gateway's report, which is nil if it has not answered.
func (r *inquiryRound) note(report *messages.SessionReport) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.sessions {
		if report != nil && s.About.Gateway == report.Gateway {
			s.Denied = true // unless an answer follows
		}
	}
	for _, a := range report.GetAnswers() {
		if int(a.Question) >= len(r.sessions) {
			continue
		}
		s := r.sessions[a.Question]
		s.answers = append(s.answers, a)
		if s.About.Gateway == report.Gateway {
			s.Denied = false
		}
	}
	r.unanswered--
	if r.unanswered == 0 {
		for _, q := range r.users {
			q.mailbox.PostOwn(q)
		}
	}
}
