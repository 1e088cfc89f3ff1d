package ops

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/fsm"
)

// A purpose is what Postfix uses a table for. It decides the words of a form and what the form accepts.
type purpose struct {
	Name, Noun       string // of the table, and of one entry
	Key, Value, Hint string // labels of the fields, and the hint for the value
	List             bool   // a value is a list of recipients
	Blocks           bool   // an entry can block a sender

	// check returns what is wrong with a value or a recipient, as the end of a sentence, or "". Nil accepts all.
	check func(value string, parameters map[string]string) string
}

const actionHint = "Such as OK, REJECT with a text for the sender, DEFER, HOLD, DISCARD or DUNNO."

var (
	forAnything = &purpose{Name: "Keys and values", Noun: "entry", Key: "Key", Value: "Value"}
	forRules    = &purpose{Name: "Rules, tried in order", Noun: "rule"}
	forAliases  = &purpose{Name: "Aliases and forwarding", Noun: "alias", Key: "Address", Value: "Recipients", List: true,
		Hint: "One address on each line.", check: checkRecipient}
	forLocalAliases = &purpose{Name: "Local aliases", Noun: "local alias", Key: "Name", Value: "Recipients", List: true,
		Hint: "One address or local name on each line.", check: checkLocalRecipient}
	forSenders = &purpose{Name: "Blocked and allowed senders", Noun: "entry", Key: "Sender", Value: "Action", Blocks: true,
		Hint: actionHint, check: checkAction}
	forAccess = &purpose{Name: "Access list", Noun: "entry", Key: "Address, domain or host", Value: "Action",
		Hint: actionHint, check: checkAction}
	forTransports = &purpose{Name: "Where mail is sent", Noun: "entry", Key: "Domain or address", Value: "Transport",
		Hint: "Such as smtp:[mail.example.com]:25.", check: checkTransport}
	forRewriting = &purpose{Name: "Rewritten or copied addresses", Noun: "entry", Key: "Address", Value: "Other address",
		Hint: "One address.", check: checkRecipient}
	forRecipients = &purpose{Name: "Known recipients", Noun: "entry", Key: "Address", Value: "Value", Hint: "Any word, such as OK."}
)

// purposes matches "PARAMETER WORD", where WORD stands before the table in the parameter's value. The first match counts.
var purposes = []struct {
	use     *regexp.Regexp
	purpose *purpose
}{
	{regexp.MustCompile(`^virtual_alias_maps `), forAliases},
	{regexp.MustCompile(`^alias_maps `), forLocalAliases},
	{regexp.MustCompile(` check_sender_access$|^smtpd_sender_restrictions $`), forSenders},
	{regexp.MustCompile(` check_\w+_access$|^smtpd_\w+_restrictions `), forAccess},
	{regexp.MustCompile(`transport_maps `), forTransports},
	{regexp.MustCompile(`(canonical|generic|bcc)_maps `), forRewriting},
	{regexp.MustCompile(`^virtual_mailbox_maps `), forAnything},
	{regexp.MustCompile(`_recipient_maps `), forRecipients},
	{regexp.MustCompile(``), forAnything},
}

// A tableUsage is what main.cf says about the raft tables. It is empty if the agent cannot read main.cf.
type tableUsage struct {
	parameters map[string]string
	uses       map[string][]string // by table, see purposes
	state      *fsm.State
}

func (s *Server) tableUsage(c *call) tableUsage {
	u := tableUsage{uses: map[string][]string{}, state: c.node.FSM().State()}
	i, err := cmp.Or(s.Postfix, &Postfix{}).open(c.Context())
	if err != nil {
		return u
	}
	defer i.stock.Close()
	u.parameters = i.Parameters
	for parameter, value := range i.Parameters {
		if strings.HasPrefix(parameter, "proxy_") || !strings.Contains(value, "proxy:") {
			continue
		}
		for _, m := range maincf.Mentions(value) {
			use := parameter + " "
			if before := dict.Words(value[:cmp.Or(m.Compound, m).From]); len(before) > 0 {
				use += before[len(before)-1]
			}
			if table := i.raftName("proxy:" + m.Text); table != "" && m.Proxied {
				u.uses[table] = append(u.uses[table], use)
			}
		}
	}
	return u
}

func (u tableUsage) purposeOf(table string) *purpose {
	t, exists := u.state.Table(table)
	if exists && dict.IsPattern(t.Type) {
		return forRules
	}
	for _, p := range purposes {
		if slices.ContainsFunc(u.uses[table], p.use.MatchString) {
			return p.purpose
		}
	}
	if !exists {
		return forAnything
	}
	return guessPurpose(t)
}

// isGuess reports whether purposeOf has only the entries of a table to go by.
func (u tableUsage) isGuess(table string) bool { return len(u.uses[table]) == 0 }

// whyNoAliases returns a reason if main.cf uses a table, but not for aliases. Otherwise it returns "".
func (u tableUsage) whyNoAliases(table string) string {
	if u.isGuess(table) || u.purposeOf(table).List {
		return ""
	}
	return "Postfix does not use this table for aliases"
}

// guessPurpose returns the purpose that most of the first entries of a table fit.
func guessPurpose(t *fsm.Table) *purpose {
	votes, count := map[*purpose]int{}, 0
	for _, bytes := range t.After(nil) {
		switch value := string(bytes[:min(len(bytes), 200)]); {
		case strings.EqualFold(value, "OK"): // fits a list of recipients too
			votes[forRecipients]++
		case dict.IsActionOrTransport(value) && strings.Trim(value, "0123456789") != "" && checkAction(value, nil) == "":
			votes[forSenders]++
		case strings.Contains(value, ":") && checkTransport(value, nil) == "":
			votes[forTransports]++
		case strings.Contains(value, "@") && checkRecipient(recipientsOf(value)[0], nil) == "":
			votes[forAliases]++
		}
		if count++; count == 100 {
			break
		}
	}
	if votes[forSenders] > 0 {
		votes[forSenders], votes[forRecipients] = votes[forSenders]+votes[forRecipients], 0
	}
	for p, n := range votes {
		if 2*n > count {
			return p
		}
	}
	return forAnything
}
