package service

import (
	"bytes"
	"context"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/postfix"
	"postraft/ops/route"
	"postraft/ops/tables"
)

// Route traces what this relay's Postfix would do with a message. For a caller that is restricted to some
// tables or domains, the trace hides all other entries.
func (s *Session) Route(ctx context.Context, mail route.Mail) (route.Result, error) {
	if err := s.authorizeRoute(mail); err != nil {
		return route.Result{}, err
	}
	if err := s.authorizeConfigDir(ctx, mail.ConfigDir); err != nil {
		return route.Result{}, err
	}
	instance, err := s.service.postfix.OpenDir(ctx, mail.ConfigDir)
	if err != nil {
		return route.Result{}, err
	}
	defer instance.Close()

	tracer := s.newTracer(ctx, instance)
	var result route.Result
	instance.Batch(ctx, func() { result, err = tracer.Trace(mail) })
	// The trace would report a refused lookup as a fault of the table.
	if refusal := s.Memory().Err(); refusal != nil {
		return route.Result{}, refusal
	}
	if err != nil {
		return route.Result{}, err
	}

	s.addLastChanges(result.Steps)
	if instance.IsStopped() {
		result.Remarks = append(result.Remarks, "Postfix is not running. The answer holds once it has been started.")
	}
	if !instance.Config.HasMasterCF() && instance.Config.Value("mail_version") != "" {
		result.Remarks = append(result.Remarks, "There is no master.cf, so the stock services are assumed.")
	}
	return result, nil
}

// newTracer returns a tracer over the current tables that shows only what the caller may see.
func (s *Session) newTracer(ctx context.Context, instance *postfix.Instance) route.Tracer {
	tracer := instance.Tracer(ctx, postfix.RaftTables{
		Lookup: s.lookupForRoute,
		Exists: func(table string) bool {
			_, exists := s.node.FSM().State().Table(table)
			return exists
		},
	})
	if !s.caller.hasAllRights() {
		tracer.ReadRecipients = postfix.ReadPublicRecipients
	}
	if s.caller.isRestricted() {
		tracer.ReadRecipients = nil
		tracer.Foreign = s.isForeignAddress
		tracer.Hidden = func(table, key string) bool {
			raftTable := instance.RaftTable(table)
			return raftTable == "" || !s.canSeeKey(raftTable, []byte(key))
		}
	}
	return tracer
}

// addLastChanges completes the entries in the steps of a trace. Searching the history for every lookup would be slow.
func (s *Session) addLastChanges(steps []route.Step) {
	for _, step := range steps {
		entry := step.Entry
		if entry == nil {
			continue
		}
		change := s.node.LastChange(tables.Explanation{
			Table: entry.Table,
			Type:  s.node.TypeOf(entry.Table, ""),
			Asked: entry.Key,
		})
		entry.Changed = change.Time
		entry.Node = change.Node
		entry.Token = change.Token
	}
}

// authorizeConfigDir returns an error unless the caller may choose the Postfix instance in a directory.
//
// A configuration makes the agent read the files and contact the servers that it names. A token may therefore choose
// only among the instances that root has set up. The refusal does not tell whether the directory exists.
func (s *Session) authorizeConfigDir(ctx context.Context, dir string) error {
	if dir == "" {
		return nil
	}
	if !filepath.IsAbs(dir) {
		return api.Errorf(api.Usage, "the configuration directory %q is not an absolute path", dir)
	}
	if s.caller.hasAllRights() {
		return nil
	}

	known := s.service.postfix.Directories(ctx)
	if !slices.Contains(known, filepath.Clean(dir)) {
		return denied("a token can only trace the Postfix instances of this relay: %s", strings.Join(known, ", "))
	}
	return nil
}

// authorizeRoute returns an error unless the caller may trace a message.
func (s *Session) authorizeRoute(mail route.Mail) error {
	if err := s.Require(Authenticated, ""); err != nil {
		return err
	}
	if mail.To == "" {
		return api.Errorf(api.Usage, "the address is missing")
	}
	token := s.caller.token
	// The outcome would reveal which senders, clients and logins other tables list.
	if s.caller.isRestricted() && mail != (route.Mail{To: mail.To}) {
		return denied("the token %s is limited to tables or domains, so it can give only the recipient", token.Name)
	}
	if s.isForeignAddress(route.Bare(mail.To)) {
		return denied("the token %s is restricted to addresses of %s", token.Name, strings.Join(token.Domains, ", "))
	}
	return nil
}

// isForeignAddress reports whether the caller is restricted to domains, and the address is in none of them.
func (s *Session) isForeignAddress(address string) bool {
	if !s.caller.hasDomains() {
		return false
	}
	// A local part such as user%elsewhere may route the message to another domain.
	localPart, domain, _ := bytes.Cut(dict.Fold([]byte(address)), []byte("@"))
	if bytes.ContainsAny(localPart, `%!"(<,;:\ `) {
		return true
	}
	for _, own := range s.caller.token.Domains {
		if bytes.Equal(dict.Fold([]byte(own)), domain) {
			return false
		}
	}
	return true
}

// lookupForRoute answers a query of a trace from a raft table. It ignores the caller's rights, because the
// trace must follow Postfix exactly. Package route then hides what the caller may not see.
func (s *Session) lookupForRoute(table string, query route.Query, flags dict.Flags) (route.Answer, error) {
	if query.Partial && dict.IsPattern(s.node.TypeOf(table, "")) {
		return route.Answer{Skipped: true}, nil
	}
	lookup, err := s.node.Probe(table, []byte(query.Key), flags|dict.FoldFix)
	if err != nil {
		return route.Answer{}, err
	}
	if !lookup.Found {
		return route.Answer{}, nil
	}
	if err := s.Memory().ReserveReply([]byte(lookup.Value)); err != nil {
		return route.Answer{}, err
	}

	entry := &route.Entry{
		Table: table,
		Line:  lookup.Line,
		Rule:  lookup.Rule,
	}
	if !dict.IsPattern(lookup.Type) {
		entry.Key = lookup.Asked
	}
	return route.Answer{Found: true, Value: lookup.Value, Entry: entry}, nil
}
