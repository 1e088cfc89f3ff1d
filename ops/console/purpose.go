package console

import (
	"cmp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/ops/console/wording"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/role"
	"postraft/ops/relays/site"
)

// A purpose has the words with which pages describe a table of a certain role.
type purpose struct {
	Name string // of the table, unless main.cf says more; see describeTable
	Noun string // for one entry

	// Key and Value label the fields of the entry form, and Hint explains the value.
	Key   string
	Value string
	Hint  string

	List   bool // the value is a list of recipients, edited one per line
	Blocks bool // the table can block a sender
}

const actionHint = "For example OK, REJECT with a message for the sender, DEFER, HOLD, DISCARD or DUNNO."

var (
	otherPurpose   = purpose{Name: "Not known to affect mail", Noun: "entry", Key: "Key", Value: "Value"}
	rulesPurpose   = purpose{Name: "Rules that are not known to affect mail", Noun: "rule"}
	aliasesPurpose = purpose{
		Name: "Aliases and forwarding", Noun: "alias", List: true,
		Key: "Address", Value: "Recipients", Hint: "One address per line.",
	}
	localAliasesPurpose = purpose{
		Name: "Local aliases", Noun: "local alias", List: true,
		Key: "Name", Value: "Recipients", Hint: "One address or local name per line.",
	}
	senderAccessPurpose = purpose{
		Name: "Blocked and allowed senders", Noun: "entry", Blocks: true,
		Key: "Sender", Value: "Action", Hint: actionHint,
	}
	accessPurpose = purpose{
		Name: "Which mail is blocked or allowed", Noun: "entry",
		Key: "Address, domain or host", Value: "Action", Hint: actionHint,
	}
	transportPurpose = purpose{
		Name: "Mail routing", Noun: "entry",
		Key: "Domain or address", Value: "Transport", Hint: "For example smtp:[mail.example.com]:25.",
	}
	rewritingPurpose = purpose{
		Name: "Rewritten or copied addresses", Noun: "entry",
		Key: "Address", Value: "Other address", Hint: "One address.",
	}
	recipientsPurpose = purpose{
		Name: "Known recipients", Noun: "entry",
		Key: "Address", Value: "Value", Hint: "Any word, such as OK.",
	}
)

// purposeOf returns the words for the main use of a table.
func purposeOf(r *request, roles *site.Roles, table string) purpose {
	use := roles.Of(table)
	switch {
	case dict.IsPattern(r.Session.TypeOf(table)):
		return rulesPurpose
	case use.Values == catalog.AddressList:
		return aliasesPurpose
	case use.Values == catalog.LocalTargets:
		return localAliasesPurpose
	case use.Keys == catalog.SenderKeys:
		return senderAccessPurpose
	case use.Values == catalog.AccessAction:
		return accessPurpose
	case use.Values == catalog.TransportNextHop, use.Values == catalog.TransportOrDunno:
		return transportPurpose
	case use.Values == catalog.OneAddress:
		return rewritingPurpose
	case use.Role == catalog.Recipients && use.Values == catalog.Ignored:
		return recipientsPurpose
	default:
		return otherPurpose
	}
}

func describeTable(r *request, table string, guess purpose) string {
	uses := r.desk().UsesOf(r.Context(), table)
	var names []string
	for _, use := range uses {
		names = append(names, cmp.Or(use.Restriction, use.Parameter))
	}
	description := wording.TableUse(names)
	switch {
	case description != "":
		return description
	case slices.ContainsFunc(uses, func(use catalog.Use) bool { return catalog.Of(use).Role == catalog.Access }):
		return accessPurpose.Name
	case len(uses) > 0:
		return "A technical setting of the relays"
	default:
		return guess.Name
	}
}

// networksPurpose describes a cidr table, whose rules can also be changed one by one.
var networksPurpose = purpose{
	Name: "Networks that are not known to affect mail", Noun: "network",
	Key: "Address or network", Value: "Result", Hint: actionHint,
}

// isNetwork reports whether a text can be the key of an entry in a cidr table.
func isNetwork(text string) bool {
	_, err := pattern.ParseNetwork(text)
	return err == nil
}

// tableContext is what every page about one table needs to know.
type tableContext struct {
	Description string // what the table does for mail

	Purpose    purpose
	Rules      bool     // it is a pattern table
	HasEntries bool     // single entries can be written: it is a hash table or a cidr table
	CanWrite   bool     // the page may offer changes
	Cautions   []string // say what would overwrite a change, and whether the table is stale
	CanForward bool     // it may offer a holiday forward, which a sync leaves in place

	roles *site.Roles
}

func newTableContext(r *request) tableContext {
	roles := r.desk().Roles(r.Context())
	table := tableContext{
		Purpose:    purposeOf(r, roles, r.Table),
		Rules:      dict.IsPattern(r.Session.TypeOf(r.Table)),
		CanWrite:   r.Session.CheckWritable(r.Table) == nil,
		CanForward: r.Session.CheckTemporaryWritable(r.Table) == nil,
		roles:      roles,
	}
	table.HasEntries = !table.Rules
	if r.Session.TypeOf(r.Table) == dict.TypeCIDR {
		table.Purpose = networksPurpose
		table.HasEntries = true
	}
	table.Description = describeTable(r, r.Table, table.Purpose)
	if r.token().Write {
		table.Cautions = wording.Warnings(r.Session.OverwriteWarnings(r.Table))
	}
	if r.desk().IsDeployed(r.Table) {
		table.Cautions = append(table.Cautions, deployedNotice(r.Table))
	}
	if state, isStale := r.Session.StaleTable(r.Table); isStale {
		table.Cautions = append(table.Cautions, "This table is stale since "+wording.Time(state.Since)+": "+state.Reason+".")
	}
	return table
}

// deployedNotice says what becomes of a change in a table that "postraft apply" deploys.
func deployedNotice(table string) string {
	return "The table " + table + " is deployed from a file, usually in git. Deployments keep your change. " +
		"Have it copied into that file too, or a later edit of the same entry there will be refused."
}

// formatValue returns a value as the entry form shows it.
func (t tableContext) formatValue(value string) string {
	if t.Purpose.List {
		return strings.Join(role.SplitRecipients(value), "\n")
	}
	return value
}

// parseValue is the inverse of formatValue.
func (t tableContext) parseValue(text string) string {
	if t.Purpose.List {
		return strings.Join(role.SplitRecipients(text), ", ")
	}
	return strings.TrimSpace(text)
}
