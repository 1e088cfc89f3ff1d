package service

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/service/auth"
)

// Purposes says what each table that the caller may read is for.
func (s *Session) Purposes(ctx context.Context) ([]api.TablePurpose, error) {
	if err := s.Require(auth.Authenticated, ""); err != nil {
		return nil, err
	}
	usage := s.service.config.Relays.Usage(ctx)
	purposes := []api.TablePurpose{}
	for _, table := range s.TableNames() {
		purposes = append(purposes, s.purposeOf(table, usage))
	}
	return purposes, nil
}

// Purpose says what one table is for. The table need not exist, because main.cf may name it nevertheless.
func (s *Session) Purpose(ctx context.Context, table string) (api.TablePurpose, error) {
	if err := s.Require(auth.ReadTable, table); err != nil {
		return api.TablePurpose{}, err
	}
	return s.purposeOf(table, s.service.config.Relays.Usage(ctx)), nil
}

func (s *Session) purposeOf(table string, usage catalog.Usage) api.TablePurpose {
	uses := usage.Uses(table)
	purpose := api.TablePurpose{
		Table:               table,
		UsedBy:              catalog.Users(uses),
		Relays:              usage.RelaysUsing(table),
		Source:              s.service.sourceType(table),
		ValidatesRecipients: len(uses) > 0 && catalog.ValidatesRecipients(uses...),
		IsList:              isList(uses),
		HoldsPasswords:      usage.PasswordMark(table).IsInForce(),
	}

	machine := s.node.FSM()
	state := machine.State()
	if current, exists := state.Table(table); exists {
		purpose.IsCache = UseOf(usage, table).IsPostfixCache(current.Settings)
		return purpose
	}
	if newName := machine.History().RenamedTo(state, table); s.rights.CanSeeTable(newName) {
		purpose.RenamedTo = newName
	}
	if purpose.ValidatesRecipients {
		purpose.VersionToRestore = LastVersionWithEntries(machine, table)
	} else {
		purpose.VersionToRestore = lastVersion(machine, table) // A list of blocked senders may have been emptied on purpose.
	}
	return purpose
}

// correctVersionsToRestore makes the warnings about missing tables advise the same version as Purpose. They start with the last version,
// which may be empty, and restoring an empty table of recipients would make Postfix reject the mail that it now defers.
func (s *Session) correctVersionsToRestore(status *api.Status) {
	for i, warning := range status.TypedWarnings {
		if warning.Kind != api.WarnMissingTable || warning.Version == LastVersionWithEntries(s.node.FSM(), warning.Table) {
			continue
		}
		usage := s.service.config.Relays.Usage(context.Background()) // Usage has a time limit of its own.
		corrected := slices.Clone(status.TypedWarnings)
		corrected[i].Version = s.purposeOf(warning.Table, usage).VersionToRestore
		status.SetWarnings(corrected)
	}
}

// isList returns api.TablePurpose.IsList for a table with these uses.
func isList(uses []catalog.Use) bool {
	needsValue := func(use catalog.Use) bool {
		// A parameter that the catalog lacks is usually a variable to which the others refer.
		return catalog.Lists(cmp.Or(use.Restriction, use.Parameter)) && catalog.Of(use).Values != catalog.Ignored
	}
	listsAddresses := catalog.HasRole(uses, catalog.Recipients) || catalog.HasRole(uses, catalog.Domains)
	return listsAddresses && !slices.ContainsFunc(uses, needsValue)
}

// lastVersion returns the newest earlier version of a table in the history, or 0 if there is none.
func lastVersion(machine *fsm.FSM, table string) uint64 {
	versions, _ := machine.History().Versions(machine.State(), table)
	if len(versions) == 0 {
		return 0
	}
	return versions[len(versions)-1].Before.Version
}

// LastVersionWithEntries returns the newest earlier version of a table in the history that is not empty, or 0 if there is none.
func LastVersionWithEntries(machine *fsm.FSM, table string) uint64 {
	versions, _ := machine.History().Versions(machine.State(), table)
	for _, version := range slices.Backward(versions) {
		if version.Before.Len() > 0 {
			return version.Before.Version
		}
	}
	return 0
}

// sourceType returns api.TablePurpose.Source. It leaves out paths and servers, which a restricted token must not learn.
func (s *Service) sourceType(table string) string {
	if state, hasSource := s.config.Sources.SourceOf(table); hasSource {
		sourceType, _, _ := strings.Cut(state.Source, ":")
		return sourceType
	}
	if _, isWatched := s.watchedFileWarning(table); isWatched {
		return api.FileSource
	}
	return ""
}
