package mta

import (
	"postraft/ops/postfix"
	"postraft/proxy"
	"postraft/proxy/postcmd"
)

// An Instance is the configuration of a Postfix instance, together with the means to query its
// tables. It serves one request, for which it remembers what it has read, and is not safe for concurrent use.
type Instance struct {
	Setup // remains valid after Close

	// Snapshot is what Config was built from. It is nil if Postfix cannot read main.cf, which LastGood and LastGoodIn never return.
	Snapshot *postfix.Snapshot

	// private leads to a proxymap(8) that serves no mail. Its Dial is nil without a front end.
	private         proxy.Stock
	privateFailures map[string]int // of the latest lookups in a row, by table

	// mayBeInOtherContainer is true if Postfix uses the agent's own sockets. The agent may then run in another container, and see
	// neither the files nor the processes of Postfix.
	mayBeInOtherContainer bool

	hasOwnSockets bool          // the agent provides the proxymap service, whether or not this instance uses that
	hasConnected  bool          // a front end of this instance has connected since the agent started
	neededLinks   func() []Link // see model

	fallbacks     Copies          // may be nil
	usedFallbacks map[string]bool // by table

	readApproval *proxy.Approval // nil until isApproved needs it

	// unresponsive has the tables in which a lookup has timed out, by their names in main.cf.
	unresponsive map[string]bool

	commands postcmd.Postfix
	postmap  *postmapReader
	exists   map[string]bool   // by table
	files    map[string][]byte // by path
}

// newInstance returns an Instance for a model. See Host.OpenInstances for mirrors.
func (in inputs) newInstance(m model, mirrors map[string]string) *Instance {
	config := m.config
	i := &Instance{
		Setup:                 Setup{Config: config, Version: config.Value("mail_version"), Aliases: in.settings.Aliases, Mirrors: mirrors},
		Snapshot:              m.snapshot,
		mayBeInOtherContainer: config.UsesOwnSockets(),
		hasOwnSockets:         in.settings.OwnSockets,
		neededLinks:           m.neededLinks,
		fallbacks:             in.settings.Copies,
		privateFailures:       map[string]int{},
		usedFallbacks:         map[string]bool{},
		unresponsive:          map[string]bool{},
		commands:              postcmd.Commands(config.Dir()),
		exists:                make(map[string]bool),
		files:                 make(map[string][]byte),
	}
	i.postmap = newPostmapReader(m, i.versionOf)
	if front := in.frontEnds[config.Dir()]; front != nil {
		i.hasConnected = true
		// The postconf in PATH may belong to another installation of Postfix.
		i.Version = front.MailVersion
		if front.Passthrough {
			i.private.Dial = front.DialPrivate
		}
	}
	i.private.Announce = postcmd.AtLeast(i.Version, 3, 6)
	return i
}

// Close ends the private proxymap(8), if one was started.
func (i *Instance) Close() {
	i.private.Close()
}
