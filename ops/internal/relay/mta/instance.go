package mta

import (
	"context"
	"net"

	"postraft/ops/internal/postfix"
	"postraft/proxy"
)

// An Instance is the configuration of a Postfix instance, together with the means to query its
// tables. It serves one request, for which it remembers what it has read, and is not safe for concurrent use.
type Instance struct {
	Setup // remains valid after Close

	// Snapshot is what Config was built from. It is nil if Postfix cannot read main.cf, which LastGood and LastGoodIn never return.
	Snapshot *postfix.Snapshot

	stock proxy.Stock // its Dial is nil if the stock proxymap(8) is out of reach

	// agentIsApart is true if Postfix uses the agent's own sockets. The agent may then run in another container, and see
	// neither the files nor the processes of Postfix.
	agentIsApart bool

	copies     Copies          // may be nil
	usedCopies map[string]bool // by table

	// unresponsive has the tables in which a lookup has timed out, by their names in main.cf.
	unresponsive map[string]bool

	commands proxy.Postfix
	postmap  *postmapReader
	exists   map[string]bool   // by table
	files    map[string][]byte // by path
}

// newInstance returns an Instance for a model. See Host.OpenInstances for mirrors.
func (in inputs) newInstance(m model, mirrors map[string]string) *Instance {
	config := m.config
	i := &Instance{
		Setup:        Setup{Config: config, Version: config.Value("mail_version"), Aliases: in.settings.Aliases, Mirrors: mirrors},
		Snapshot:     m.snapshot,
		agentIsApart: config.UsesOwnSockets(),
		copies:       in.settings.Copies,
		usedCopies:   map[string]bool{},
		unresponsive: map[string]bool{},
		commands:     proxy.Commands(config.Dir()),
		exists:       make(map[string]bool),
		files:        make(map[string][]byte),
	}
	i.postmap = newPostmapReader(m, i.versionOf)
	front := in.frontEnds[config.Dir()]
	switch {
	case front != nil:
		// The postconf in PATH may belong to another installation of Postfix.
		i.Version = front.MailVersion
		if front.Passthrough {
			i.stock.Dial = front.DialStock
		}
	case in.settings.Stock != "":
		i.stock.Dial = func(ctx context.Context) (net.Conn, error) {
			var dialer net.Dialer
			return dialer.DialContext(ctx, "unix", in.settings.Stock)
		}
	}
	i.stock.Announce = proxy.AtLeast(i.Version, 3, 6)
	return i
}

// Close releases the connection to the stock proxymap(8), if one was opened.
func (i *Instance) Close() {
	i.stock.Close()
}
