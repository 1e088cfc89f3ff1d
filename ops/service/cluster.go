package service

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/keyring"
	"postraft/ops/service/auth"
	"postraft/ops/service/verdict"
)

// Status returns the status of the agent, without what the caller may not know.
func (s *Session) Status() (api.Status, error) {
	status, err := s.statusWithAllTables()
	if err != nil {
		return api.Status{}, err
	}
	status.Tables = s.visibleTables(status.Tables)
	return status, nil
}

// Health is Status without the list of tables, which is expensive to compute for a caller with domains.
func (s *Session) Health() (api.Status, error) {
	status, err := s.statusWithAllTables()
	if err != nil {
		return api.Status{}, err
	}
	status.Tables = nil
	return status, nil
}

// statusWithAllTables returns the status for the caller, except that Tables still lists all tables.
func (s *Session) statusWithAllTables() (api.Status, error) {
	if err := s.Require(auth.Authenticated, ""); err != nil {
		return api.Status{}, err
	}
	status := s.service.config.Status()
	s.correctVersionsToRestore(&status)
	if !s.rights.IsRestricted() {
		s.hidePasswordsIn(&status)
		status.Incidents = verdict.Incidents(status)
		return status, nil
	}

	// Aliases, mirrors, fallback copies, notes and the causes of failed tasks can reveal other tables, their entries and their servers.
	fallbacks := status.Fallbacks
	isHidden := func(table string) bool {
		isFallback := slices.ContainsFunc(fallbacks, func(state api.FallbackState) bool { return state.Copy == table })
		return isFallback || !s.rights.CanSeeTable(table)
	}
	status.Missing = slices.DeleteFunc(status.Missing, isHidden)
	status.Aliases = []api.Alias{}
	status.Mirrors = []api.MirrorState{}
	status.Fallbacks = nil
	status.Dependencies = nil
	status.Notes = nil
	status.StaleTables = slices.DeleteFunc(status.StaleTables, func(state api.StaleTable) bool { return !s.rights.CanSeeTable(state.Table) })
	var redacted []api.Warning
	for _, warning := range status.TypedWarnings {
		isOfOtherTable := warning.Table != "" && isHidden(warning.Table)
		isOfMirror := warning.Kind == api.WarnTask && warning.Setting == "mirror"
		if isOfOtherTable || isOfMirror || warning.Kind == api.WarnStaleRejects || warning.Kind == api.WarnFallback {
			continue
		}
		warning.Cause = ""
		warning.Advice = ""
		if warning.Origin.Kind == api.OriginDatabase {
			warning.Origin.Name = ""
		}
		redacted = append(redacted, warning)
	}
	status.SetWarnings(redacted)
	status.Incidents = verdict.Incidents(status)
	return status, nil
}

// hidePasswordsIn removes the details from the warnings about a hidden table of passwords, because they may quote its entries. The
// warnings themselves stay, so that a monitor still notices the fault.
func (s *Session) hidePasswordsIn(status *api.Status) {
	for i, warning := range status.TypedWarnings {
		if warning.Table == "" || !s.rights.HidesPasswordsOf(warning.Table) {
			continue
		}
		redacted := slices.Clone(status.TypedWarnings)
		redacted[i].Cause = ""
		redacted[i].Advice = ""
		status.SetWarnings(redacted)
	}
}

// Members lists the members of the cluster.
func (s *Session) Members(ctx context.Context) ([]cluster.Member, error) {
	if err := s.Require(auth.Authenticated, ""); err != nil {
		return nil, err
	}
	return s.node.Members(ctx)
}

// MembersAt is like Members, but first waits briefly until the change at a raft index is in effect on each member.
func (s *Session) MembersAt(ctx context.Context, index uint64) ([]cluster.Member, error) {
	if err := s.Require(auth.Authenticated, ""); err != nil {
		return nil, err
	}
	return s.node.MembersAt(ctx, index)
}

// ExplainQuorumLoss names the loss of the quorum as the cause of an error that has only seen a timeout. It returns any other error as it is.
func (s *Session) ExplainQuorumLoss(failure *api.Error) *api.Error {
	hasTimedOut := failure.Reason == api.ReasonUnavailable || failure.Kind == api.UnknownOutcome
	if !hasTimedOut || s.Caller().IsAnonymous() {
		return failure
	}
	status := s.node.Node.Status()
	voters := len(status.VoterIDs)
	reachable := 0
	for _, id := range status.VoterIDs {
		if !slices.Contains(status.FailedIDs, id) {
			reachable++
		}
	}
	if voters == 0 && failure.Reason == api.ReasonUnavailable {
		return failure.WithCause("this node has not joined a cluster yet")
	}
	if status.Leader != "" || voters == 0 || reachable > voters/2 {
		return failure
	}
	return failure.WithCause("only %d of %d voters can be reached", reachable, voters)
}

// Join makes this node join the cluster whose members have the given gossip addresses.
func (s *Session) Join(ctx context.Context, addresses []string) error {
	if err := s.Require(auth.OperatorOnly, ""); err != nil {
		return err
	}
	err := s.node.Join(ctx, addresses)
	if err == nil || errors.Is(err, clustererr.ErrRefused) {
		return err
	}
	if errors.Is(err, dict.ErrUnknownOutcome) {
		return api.Classify(err).WithCause("no member has answered in time").Because(api.ReasonJoinUnconfirmed)
	}
	failure := api.ReasonJoinFailed.Errorf("%v", err)
	if errors.Is(err, syscall.ECONNREFUSED) {
		failure.Summary.Hint = "check the address and the port, and that the agent on that host is running"
	}
	return failure
}

// Leave permanently removes this node from its cluster.
func (s *Session) Leave(ctx context.Context) error {
	if err := s.Require(auth.OperatorOnly, ""); err != nil {
		return err
	}
	return explainUnknown(s.node.Leave(ctx), api.ReasonLeaveUnconfirmed)
}

// RemoveMember removes a member that is permanently down.
func (s *Session) RemoveMember(ctx context.Context, name string) error {
	if err := s.Require(auth.OperatorOnly, ""); err != nil {
		return err
	}
	return explainUnknown(s.node.Remove(ctx, name), api.ReasonMembersUnconfirmed)
}

// TransferLeader transfers the leadership to the named voter, or to any other voter if name is empty.
func (s *Session) TransferLeader(ctx context.Context, name string) error {
	if err := s.Require(auth.OperatorOnly, ""); err != nil {
		return err
	}
	return explainUnknown(s.node.TransferLeader(ctx, name), api.ReasonMembersUnconfirmed)
}

// explainUnknown gives an unknown outcome the reason that says how to check it. Other errors and nil pass unchanged.
func explainUnknown(err error, reason api.Reason) error {
	if !api.HasKind(err, api.UnknownOutcome) {
		return err
	}
	return api.Classify(err).Because(reason)
}

// Keyring makes every member perform an action on its cluster secrets; see keyring.Order. Secrets are
// identified by their fingerprints and are never transmitted.
func (s *Session) Keyring(ctx context.Context, action, fingerprint string) ([]keyring.Member, error) {
	if err := s.Require(auth.OperatorOnly, ""); err != nil {
		return nil, err
	}
	return keyring.Order(ctx, s.node.Node, action, fingerprint), nil
}

// TableUses asks all servers which of their Postfix services have recently used a table.
func (s *Session) TableUses(ctx context.Context, table string) (api.TableUses, error) {
	if err := s.Require(auth.ManageTables, table); err != nil {
		return api.TableUses{}, err
	}
	// Empty slices encode as [] instead of null.
	all := api.TableUses{Uses: []api.TableUse{}, Silent: []string{}}
	for _, reply := range s.node.AskMembers(ctx, cluster.TopicUses, []byte(table)) {
		if !reply.Server {
			continue
		}
		if reply.Err != nil {
			all.Silent = append(all.Silent, reply.Name)
			continue
		}
		var uses []api.TableUse
		if err := json.Unmarshal(reply.Answer, &uses); err != nil {
			return api.TableUses{}, fmt.Errorf("decode the uses of table %s on %s: %w", table, reply.Name, err)
		}
		all.Uses = append(all.Uses, uses...)
	}
	return all, nil
}
