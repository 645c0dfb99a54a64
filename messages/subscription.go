package messages

import "rollcall/presence"

func fromSubscription(s *presence.Subscription) *Subscription {
	if s == nil {
		return nil
	}
	m := &Subscription{
		Resource: s.Resource, Url: s.URL, LifecycleUrl: s.Lifecycle, ClientState: s.ClientState, Application: s.Application,
		CertificateId: s.CertificateID, Certificate: []byte(s.Certificate), LowerCaseMaker: s.LowerCaseMaker,
	}
	m.setKnown(s.Known)
	return m
}

// FromKnown is a Subscription that has only what its receiver knows.
func FromKnown(known []presence.Known) *Subscription {
	m := &Subscription{}
	m.setKnown(known)
	return m
}

func (m *Subscription) setKnown(known []presence.Known) {
	for _, k := range known {
		m.Known = append(m.Known, uint64(k.Version))
		m.States = append(m.States, byte(k.Availability), byte(k.Activity))
	}
}

func toSubscription(m *Subscription) *presence.Subscription {
	if m == nil {
		return nil
	}
	return &presence.Subscription{
		Resource: m.Resource, URL: m.Url, Lifecycle: m.LifecycleUrl, ClientState: m.ClientState, Application: m.Application,
		CertificateID: m.CertificateId, Certificate: string(m.Certificate), Known: ToKnown(m), LowerCaseMaker: m.LowerCaseMaker,
	}
}

// ToKnown is what the receiver of a subscription knows, nil if the message does not say it:
// then the receiver is told everything once more.
func ToKnown(m *Subscription) (known []presence.Known) {
	if len(m.GetStates()) != 2*len(m.GetKnown()) {
		return nil
	}
	for i, v := range m.GetKnown() {
		known = append(known, presence.Known{
			Version: presence.Version(v), Availability: presence.Availability(m.States[2*i]), Activity: presence.Activity(m.States[2*i+1]),
		})
	}
	return known
}
