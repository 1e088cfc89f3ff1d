package mta

import (
	"context"
	"net"

	"postraft/ops/route/conf"
	"postraft/proxy"
	"postraft/proxy/master"
)

// An Instance is the configuration of a Postfix instance, together with the means to query its
// tables. It serves one request, for which it remembers what it has read, and is not safe for concurrent use.
type Instance struct {
	Setup // remains valid after Close

	stock proxy.Stock // its Dial is nil if the stock proxymap(8) is out of reach

	// agentIsApart is true if Postfix uses the agent's own sockets. The agent may then run in another container, and see
	// neither the files nor the processes of Postfix.
	agentIsApart bool

	commands proxy.Postfix
	postmap  *postmapReader
	exists   map[string]bool   // by table
	files    map[string][]byte // by path
}

// newInstance returns an Instance. front is nil if no front end of that instance has connected.
func newInstance(config *conf.Config, settings Settings, front *master.FrontEnd) *Instance {
	i := &Instance{
		Setup:        Setup{Config: config, Version: config.Value("mail_version"), Aliases: settings.Aliases},
		agentIsApart: config.UsesOwnSockets(),
		commands:     proxy.Commands(config.Dir()),
		postmap:      newPostmapReader(config.Dir()),
		exists:       make(map[string]bool),
		files:        make(map[string][]byte),
	}
	switch {
	case front != nil:
		// The postconf in PATH may belong to another installation of Postfix.
		i.Version = front.MailVersion
		if front.Passthrough {
			i.stock.Dial = front.DialStock
		}
	case settings.Stock != "":
		i.stock.Dial = func(ctx context.Context) (net.Conn, error) {
			var dialer net.Dialer
			return dialer.DialContext(ctx, "unix", settings.Stock)
		}
	}
	i.stock.Announce = proxy.AtLeast(i.Version, 3, 6)
	return i
}

// Close releases the connection to the stock proxymap(8), if one was opened.
func (i *Instance) Close() {
	i.stock.Close()
}
