package gossip

import (
	"maps"
	"slices"

	"github.com/hashicorp/memberlist"
)

// Members can also exchange small messages, each in one encrypted UDP packet. A message may be lost, duplicated or replayed. It
// needs neither a connection nor a place in the member list, so it still arrives where a link drops large packets.

// maxQueuedMessages is how many received messages may wait for the reader of Messages. Further ones are dropped.
const maxQueuedMessages = 64

// Messages returns the channel of received messages.
func (m *Members) Messages() <-chan []byte {
	return m.messages
}

// Send sends a message to a gossip address.
func (m *Members) Send(address string, message []byte) {
	if err := m.list.SendToAddress(memberlist.Address{Addr: address}, message); err != nil {
		m.cfg.Logger.Debug("cannot send gossip message", "to", address, "err", err)
	}
}

// SendToSome sends a message to a random sample of the known addresses and those in Config.Join.
func (m *Members) SendToSome(message []byte) {
	m.mu.Lock()
	addresses := slices.AppendSeq(slices.Clone(m.joinAddresses), maps.Values(m.known))
	m.mu.Unlock()
	slices.Sort(addresses)
	addresses = slices.Compact(addresses)
	addresses = slices.DeleteFunc(addresses, func(address string) bool { return address == m.address })
	for _, address := range sample(addresses, maxContacts) {
		m.Send(address, message)
	}
}

// NotifyMsg implements memberlist.Delegate.
func (d delegate) NotifyMsg(message []byte) {
	select {
	case d.messages <- slices.Clone(message):
	default:
	}
}
