package service

import (
	"context"
	"iter"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/internal/domains"
	"postraft/ops/internal/postfix"
	"postraft/ops/internal/role"
)

// WithDomains calls use with the tables of this relay's Postfix, as far as the caller may see them. The site is valid only during
// the call. Its edits take effect when they are passed to Batch.
//
// If main.cf cannot be read, the tables of aliases and of recipients are guessed, and no class is known.
func (s *Session) WithDomains(ctx context.Context, use func(domains.Site) error) error {
	if err := s.Require(Authenticated, ""); err != nil {
		return err
	}
	state, err := s.node.State()
	if err != nil {
		return err
	}
	site := domains.Site{
		Tables:   map[string][]string{},
		Item:     s.Item,
		Writable: func(table string) bool { return s.CheckWritable(table) == nil },
		Classify: func(string) domains.Class { return domains.Unknown },
		Entries: func(name string) iter.Seq2[[]byte, []byte] {
			table, _ := state.Table(name)
			return s.node.OwnEntries(name, table.After(nil))
		},
	}
	for _, domain := range s.caller.token.Domains {
		site.Granted = append(site.Granted, string(dict.Fold([]byte(domain))))
	}

	// A class can depend on a table on another server, which may hang.
	ctx, cancel := context.WithTimeout(ctx, configTimeout)
	defer cancel()
	instance, err := s.service.postfix.Open(ctx)
	if err != nil {
		s.guessDomainTables(&site, state)
		return use(site)
	}
	defer instance.Close()
	s.readDomainTables(&site, state, instance)

	tracer := s.newTracer(ctx, instance)
	site.Classify = func(name string) domains.Class {
		class := domains.Unknown
		instance.Batch(ctx, func() {
			if domain, known := tracer.Classify(name); known {
				class = domains.Class(domain.Class)
			}
		})
		return class
	}
	return use(site)
}

// readDomainTables sets the fields of a site that come from main.cf.
func (s *Session) readDomainTables(site *domains.Site, state *fsm.State, instance *postfix.Instance) {
	for _, parameter := range domains.Parameters() {
		for _, name := range instance.RaftTablesOf(parameter) {
			table, exists := state.Table(name)
			if exists && table.Type == dict.TypeHash && s.canSeeTable(name) {
				site.Tables[parameter] = append(site.Tables[parameter], name)
			}
		}
	}
	for _, class := range domains.Classes() {
		for _, word := range dict.Words(strings.ToLower(instance.Config.Value(string(class)))) {
			if role.IsDomain(word) && (!s.caller.isRestricted() || slices.Contains(site.Granted, word)) {
				site.Configured = append(site.Configured, word)
			}
		}
	}
}

// guessDomainTables sets the tables of a site from their content. By default, Postfix finds alias domains in virtual_alias_maps.
func (s *Session) guessDomainTables(site *domains.Site, state *fsm.State) {
	roles := &Roles{state: state}
	for _, name := range s.TableNames() {
		switch roles.Of(name) {
		case role.Aliases:
			site.Tables[domains.AliasMaps] = append(site.Tables[domains.AliasMaps], name)
		case role.Recipients:
			site.Tables[domains.RelayRecipientMaps] = append(site.Tables[domains.RelayRecipientMaps], name)
		}
	}
	site.Tables[string(domains.Alias)] = site.Tables[domains.AliasMaps]
}
