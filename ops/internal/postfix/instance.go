package postfix

import (
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/route"
	"postraft/proxy"
	"postraft/proxy/master"
)

// An Instance is the configuration of a Postfix instance, together with the means to query its
// tables. It serves one request and is not safe for concurrent use.
type Instance struct {
	// Config has the parameters and services. Its functions are not set.
	Config route.Postfix

	settings Settings
	version  string      // of Postfix
	stock    proxy.Stock // its Dial is nil if the stock proxymap(8) is out of reach

	// approvals lists which tables Postfix may read through the agent. It is nil if the instance
	// has no front end, and so no such restriction is known.
	approvals []*proxy.Approval
}

// useFrontEnd adopts what a connected front end has reported about its instance.
func (i *Instance) useFrontEnd(front *master.FrontEnd) {
	// The postconf in PATH may belong to another installation of Postfix.
	i.version = front.MailVersion

	// main.cf may have changed since the front end started. The next front end will approve what
	// it says now, so both lists count.
	i.approvals = []*proxy.Approval{
		proxy.ApproveTables(front.Approved),
		proxy.ParseApproval(i.Config.Parameters["proxy_read_maps"]),
	}
	if front.Passthrough {
		i.stock.Dial = front.DialStock
	}
}

// Close releases the connection to the stock proxymap(8), if one was opened.
func (i *Instance) Close() {
	i.stock.Close()
}

// RaftTable returns the name of the raft table that answers for a table as main.cf names it, either
// directly or through an alias. It returns "" if no raft table does.
func (i *Instance) RaftTable(table string) string {
	bare := dict.TrimProxy(table)
	if bare == table {
		return "" // without "proxy:", Postfix opens the table itself
	}
	if name, ok := strings.CutPrefix(bare, dict.RaftType+":"); ok {
		return name
	}
	return i.settings.Aliases[bare]
}

// A Use is one place in the configuration that refers to a raft table.
type Use struct {
	Parameter string // such as smtpd_recipient_restrictions
	Keyword   string // the word before the table, such as check_sender_access; may be empty
}

// RaftTableUses returns the uses of each raft table that the configuration refers to.
func (i *Instance) RaftTableUses() map[string][]Use {
	uses := map[string][]Use{}
	for parameter, value := range i.Config.Parameters {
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

// lastWord returns the last word of a main.cf value, or "" if it has none.
func lastWord(text string) string {
	words := dict.Words(text)
	if len(words) == 0 {
		return ""
	}
	return words[len(words)-1]
}
