package postfix

import (
	"context"
	"net"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/route/conf"
	"postraft/proxy"
	"postraft/proxy/master"
)

// An Instance is the configuration of a Postfix instance, together with the means to query its
// tables. It serves one request, for which it remembers what it has read, and is not safe for concurrent use.
type Instance struct {
	// Config is immutable, and remains valid after Close.
	Config *conf.Config

	aliases proxy.Aliases
	version string      // of Postfix
	stock   proxy.Stock // its Dial is nil if the stock proxymap(8) is out of reach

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
		Config:       config,
		aliases:      settings.Aliases,
		version:      config.Value("mail_version"),
		agentIsApart: config.UsesOwnSockets(),
		commands:     proxy.Commands(config.Dir()),
		postmap:      newPostmapReader(config.Dir()),
		exists:       make(map[string]bool),
		files:        make(map[string][]byte),
	}
	switch {
	case front != nil:
		// The postconf in PATH may belong to another installation of Postfix.
		i.version = front.MailVersion
		if front.Passthrough {
			i.stock.Dial = front.DialStock
		}
	case settings.Stock != "":
		i.stock.Dial = func(ctx context.Context) (net.Conn, error) {
			var dialer net.Dialer
			return dialer.DialContext(ctx, "unix", settings.Stock)
		}
	}
	i.stock.Announce = proxy.AtLeast(i.version, 3, 6)
	return i
}

// Close releases the connection to the stock proxymap(8), if one was opened.
func (i *Instance) Close() {
	i.stock.Close()
}

// RaftTable returns the name of the raft table that answers for a table as main.cf names it, either
// directly or through an alias. It returns "" if no raft table does.
func (i *Instance) RaftTable(table string) string {
	table = conf.TrimDebug(table)
	bare := dict.TrimProxy(table)
	if bare == table {
		return "" // without "proxy:", Postfix opens the table itself
	}
	if name, ok := strings.CutPrefix(bare, dict.RaftType+":"); ok {
		return name
	}
	return i.aliases[bare]
}

// A Use is one place in the configuration that refers to a raft table.
type Use struct {
	Parameter string // such as smtpd_recipient_restrictions
	Keyword   string // the word before the table, such as check_sender_access; may be empty
}

// RaftTableUses returns the uses of each raft table that the configuration refers to.
func (i *Instance) RaftTableUses() map[string][]Use {
	uses := map[string][]Use{}
	for parameter, value := range i.Config.Parameters() {
		// proxy_read_maps and proxy_write_maps only approve tables.
		if strings.HasPrefix(parameter, "proxy_") || !strings.Contains(value, "proxy:") {
			continue
		}
		for _, mention := range maincf.Mentions(value) {
			table := i.RaftTable("proxy:" + mention.Text)
			if table == "" || !mention.Proxied {
				continue
			}
			// For a table inside a unionmap or pipemap, the keyword precedes the whole compound.
			start := mention.From
			if mention.Compound != nil {
				start = mention.Compound.From
			}
			uses[table] = append(uses[table], Use{Parameter: parameter, Keyword: lastWord(value[:start])})
		}
	}
	return uses
}

// RaftTablesOf returns the raft tables that a parameter names, in order.
func (i *Instance) RaftTablesOf(parameter string) []string {
	var names []string
	for _, mention := range maincf.Mentions(i.Config.Value(parameter)) {
		name := i.RaftTable("proxy:" + mention.Text)
		if name != "" && mention.Proxied {
			names = append(names, name)
		}
	}
	return names
}

// lastWord returns the last word of a main.cf value, or "" if it has none.
func lastWord(text string) string {
	words := dict.Words(text)
	if len(words) == 0 {
		return ""
	}
	return words[len(words)-1]
}
