package gossip

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"

	"postraft/dict/base/private"
)

// Memberlist forgets dead members. Members therefore keeps the gossip addresses of the cluster's servers, in memory and in
// Config.KnownFile. With them, a restarted node and the two sides of a long partition find each other without Config.Join.

// ReadKnown returns the gossip addresses that a member knew when it stopped, by id.
func ReadKnown(file string) (map[string]string, error) {
	known := map[string]string{}
	encoded, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return known, nil
	}
	if err != nil {
		return known, err
	}
	err = json.Unmarshal(encoded, &known)
	return known, err
}

// Remember records the gossip address of a server that was learned in another way than by gossip. Run contacts it if gossip does
// not hear the server.
func (m *Members) Remember(id, address string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.known[id] = address
}

func (m *Members) loadKnown() {
	known, err := ReadKnown(m.cfg.KnownFile)
	if err != nil {
		m.cfg.Logger.Warn("cannot read the saved addresses of the other members", "err", err)
	}
	for id, address := range known {
		m.Remember(id, address)
	}
}

// refreshKnown records the addresses of the members that gossip hears, and forgets the members that are not servers. A node that
// has no cluster yet forgets no address. refreshKnown returns a copy of the known addresses.
func (m *Members) refreshKnown() map[string]string {
	servers := m.cfg.Servers()
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, member := range m.seen {
		if member.isHeard() {
			m.known[id] = member.Gossip
		} else if !slices.Contains(servers, id) {
			delete(m.seen, id)
		}
	}
	maps.DeleteFunc(m.known, func(id, _ string) bool {
		return id == m.cfg.ID || len(servers) > 0 && !slices.Contains(servers, id)
	})
	return maps.Clone(m.known)
}

// saveKnown writes addresses to Config.KnownFile, and reports whether it has succeeded.
func (m *Members) saveKnown(known map[string]string) bool {
	encoded, _ := json.Marshal(known) // A map of strings always encodes.
	if err := private.WriteFile(m.cfg.KnownFile, encoded); err != nil {
		m.cfg.Logger.Warn("cannot save the addresses of the other members", "err", err)
		return false
	}
	return true
}

// missingAddresses returns the known addresses of the members that gossip does not hear.
func (m *Members) missingAddresses() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var addresses []string
	for id, address := range m.known {
		if !m.seen[id].isHeard() {
			addresses = append(addresses, address)
		}
	}
	return addresses
}
