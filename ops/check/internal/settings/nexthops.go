package settings

// smtp(8) looks up its password and its TLS policy by the next hop, exactly as the route spells it. With
//
//	relayhost = [smtp.example.com]:587
//
// the keys "[smtp.example.com]" and "smtp.example.com:587" are never found, and mail is sent without the login or the policy. Only for a
// password, smtp(8) also tries the bare name of the host. This file reports such keys. passwords.go has the other faults of a login.
//
// A key counts only if it names the host of a next hop that has no entry at all. Many sites list several spellings, to be safe.

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/postfix/mta"
	"postraft/ops/route"
)

// The parameters whose keys are next hops.
const (
	passwordMaps  = "smtp_sasl_password_maps"
	tlsPolicyMaps = "smtp_tls_policy_maps"
)

// nextHopForm matches a next hop, and captures its host with or without brackets. It is strict about the port, because a key that is
// printed must not be the beginning of a misplaced "user:password".
var nextHopForm = regexp.MustCompile(`^(?:\[([^\]\s]+)\]|([^\[\]:@\s]+))(?:` + portForm + `)?$`)

const portForm = `:(?:\d{1,5}|smtps?|ssmtp|submissions?)`

// enclosedPortForm matches the mistake [smtp.example.com:587], and captures its host. An IPv6 address has more than one colon.
var enclosedPortForm = regexp.MustCompile(`^\[([^\]:\s]+)` + portForm + `\]$`)

// intendedHostOf is like hostOf for a key, whose port may be inside the brackets.
func intendedHostOf(key string) string {
	if parts := enclosedPortForm.FindStringSubmatch(key); parts != nil {
		return parts[1]
	}
	return hostOf(key)
}

// hostOf returns the host of a next hop, or "" if the text is none.
func hostOf(nextHop string) string {
	parts := nextHopForm.FindStringSubmatch(nextHop)
	if parts == nil {
		return ""
	}
	return cmp.Or(parts[1], parts[2])
}

// A tableContent is the content of a raft table or of a file.
type tableContent struct {
	*fsm.Table
	name    string         // as in api.Problem.Table
	file    *model.File    // nil for a raft table
	skipped []dict.Problem // the lines of a table of passwords that Postfix ignores; their texts are secret
}

// read returns the content of a table as main.cf names it. isRead is false if that is not known.
func (c *Checker) read(table string) (content tableContent, isRead bool) {
	if name := c.RaftTable(table); name != "" {
		entries := c.After(name) // as they are after the change that is being checked
		file := cmp.Or(c.Files[name], c.Site.Sources[name])
		return tableContent{Table: entries, name: name, file: file}, entries != nil
	}
	name := dict.TrimProxy(table)
	if !model.HasSourceText(name) {
		return tableContent{}, false
	}
	source, err := c.ReadSource(name)
	if err != nil {
		return tableContent{}, false // Usually only root can read the passwords.
	}
	parsed, skipped, err := model.ParseSource(source, name, c.Config)
	if err != nil {
		return tableContent{}, false
	}
	return tableContent{Table: parsed, name: name, file: &model.File{Source: source, Table: parsed}, skipped: skipped}, true
}

// A parameterTables has the tables that smtp_sasl_password_maps or smtp_tls_policy_maps lists.
type parameterTables struct {
	parameter  string
	uses       []model.Use
	tables     []tableContent
	isComplete bool // all of them were read
}

func (c *Checker) readParameter(parameter string) parameterTables {
	list := parameterTables{parameter: parameter, isComplete: true}
	isSeen := map[string]bool{}
	for _, service := range c.Config.UsedServices() {
		for _, use := range service.Tables() {
			if use.Parameter != parameter || use.InPipeline {
				continue
			}
			list.uses = append(list.uses, model.NewUse(use, service))
			if isSeen[use.Table] {
				continue
			}
			isSeen[use.Table] = true
			if content, isRead := c.read(use.Table); isRead {
				list.tables = append(list.tables, content)
			} else {
				list.isComplete = false
			}
		}
	}
	return list
}

// AuditNextHopTables reports the passwords and TLS policies that do not fit the relay hosts.
func (c *Checker) AuditNextHopTables() {
	if c.Site.IsRestricted() {
		return
	}
	passwords := c.readParameter(passwordMaps)
	policies := c.readParameter(tlsPolicyMaps)
	if len(passwords.tables)+len(policies.tables) == 0 {
		return
	}
	routes := mta.FindRoutes(c.Config, func(use catalog.Use) (mta.Listing, bool) {
		content, isRead := c.read(use.Table)
		if !isRead {
			return mta.Listing{}, false
		}
		allEntries := content.After(nil) // Here After takes the key at which to begin.
		return mta.Listing{Type: content.Type, Entries: allEntries}, true
	})
	c.auditKeys(passwords, routes)
	c.auditKeys(policies, routes)
	c.auditLogins(passwords)
}

// auditKeys reports the keys that miss a next hop because of their brackets or their port.
func (c *Checker) auditKeys(list parameterTables, routes mta.Routes) {
	hops := routes.NextHops()
	unserved := map[string]string{} // the next hops without an entry, by host
	for _, hop := range hops {
		if host := hostOf(hop); host != "" && !list.serves(hop) {
			unserved[host] = hop
		}
	}

	for _, table := range list.tables {
		for e := range model.EntriesOf(table.name, table.Table) {
			hop, isMissed := unserved[intendedHostOf(e.Key)]
			if _, isNextHop := slices.BinarySearch(hops, e.Key); e.IsRule() || !isMissed || isNextHop {
				continue
			}
			problem := api.Problem{
				Kind: api.IneffectiveKey,
				Key:  e.Key,
				Message: fmt.Sprintf("the key %s in %s does not match the next hop %s, because the brackets and the port must be the same",
					e.Key, list.parameter, hop),
				Hint: "write " + hop,
			}
			// Without a relay host, a bare name is also the next hop of the mail for that domain.
			mayBeDomain := e.Key == hostOf(e.Key) && c.Config.Value("relayhost") == ""
			if routes.IsComplete && list.isComplete && !mayBeDomain {
				c.report(table, e.Key, problem, c.AddProblem)
			} else {
				c.report(table, e.Key, problem, c.AddRemark)
			}
		}
	}
}

// serves reports whether smtp(8) finds an entry for a next hop.
func (list parameterTables) serves(hop string) bool {
	keys := []string{hop}
	if list.parameter == passwordMaps {
		keys = append(keys, hostOf(hop))
	}
	for _, table := range list.tables {
		for _, key := range keys {
			if answer, err := model.LookupRaft(table.Table, route.Query{Key: key}); err != nil || answer.Found {
				return true
			}
		}
	}
	return false
}

// report adds the table, the file and the line of an entry to a problem, and passes it to add. It drops the problem if the note or the comment
// of that entry has "nocheck: KIND". It does not copy the key into the problem, because a malformed line may have a password there.
func (c *Checker) report(table tableContent, key string, problem api.Problem, add func(api.Problem)) {
	problem.Table = table.name
	remarks := table.Item([]byte(key)).Permanent.Note
	if table.file != nil {
		place := table.file.PlaceOf(key)
		problem.File = table.file.Path
		problem.Line = place.Line
		remarks += "\n" + place.Comment
	}
	if !pass.IsAcceptedBy(remarks, problem.Kind) {
		add(problem)
	}
}
