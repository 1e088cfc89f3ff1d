package copyfill

// This file is step 4 of an update (update.go): it looks up probes on the server. An update has a budget for lookups, so the most urgent
// probes come first:
//
//  1. Reported probes, for which the server has contradicted the copy. They are looked up whatever the budget says.
//  2. Pending probes, which have no matching proof, so that the copy has no answer for them.
//  3. Renewals. Their rows are unchanged, but a query may depend on more than its rows, such as the date.
//
// Each probe has a position, which is the hash of its text. An update renews only a span, that is a range of positions, so that the
// renewals are spread over many updates.

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"

	"postraft/dict/fallback/copytable"
)

// maxLearned limits the keys that are in a copy only because Postfix has looked them up. Anybody who sends mail can choose those.
const maxLearned = 10_000

// askProbes looks up as many probes as the budget allows. It returns the pending ones that are left, and the span that it has renewed.
func (u *update) askProbes() (unasked []copytable.Probe, renewedSpan uint64, err error) {
	if err := u.askReported(); err != nil {
		return nil, 0, err
	}
	unasked, err = u.askPending()
	if err != nil {
		return nil, 0, err
	}
	if err := u.reserveFinalSize(unasked); err != nil {
		return nil, 0, err
	}
	renewedSpan, err = u.renew()
	return unasked, renewedSpan, err
}

// askReported looks up the keys for which a relay or an earlier test (u.witnesses) has seen the server contradict the copy.
func (u *update) askReported() error {
	asked := map[string]bool{}
	for _, key := range slices.Concat(u.witnesses, u.job.Reported) {
		probe := u.rule.ProbeFor(key, u.words)
		if !isAskable(key) || asked[probe.Key] {
			continue
		}
		if !u.isListed(probe) {
			if u.learned >= maxLearned {
				continue
			}
			u.learned++
		}
		asked[probe.Key] = true
		if err := u.lookUp(probe); err != nil {
			return err
		}
	}
	return nil
}

// askPending looks up the pending probes, and returns those for which the budget has not sufficed.
//
// General templates, such as {user}@{domain}, come first, because they answer for all strangers, and nearly every message involves one.
// The others begin at a random position. Probes that change all the time thus cannot starve the rest, and the share of answers that are
// lost can be estimated from the probes that were reached.
func (u *update) askPending() (unasked []copytable.Probe, err error) {
	start := rand.Uint64()
	sortByRank(u.pending, func(probe copytable.Probe) uint64 {
		if u.isGeneralTemplate(probe) {
			return 0
		}
		return probe.Position() - start
	})
	for i, probe := range u.pending {
		if u.proofs[probe.Position()] != noProof {
			continue // askReported has looked it up.
		}
		if !u.job.Server.HasBudget() {
			return u.pending[i:], nil
		}
		if err := u.lookUp(probe); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// reserveFinalSize makes a copy that will not fit into memory fail early, instead of after many rounds of lookups. It estimates the size of
// the remaining answers from those so far.
func (u *update) reserveFinalSize(unasked []copytable.Probe) error {
	asked := len(u.pending) - len(unasked)
	isFirstFill := u.entries.startsAfresh() || !u.entries.isStoredCopyFinished()
	if !isFirstFill || asked == 0 || len(unasked) == 0 {
		return nil
	}
	const bytesPerHash = 11 // of a stored proof or word
	answerBytes := 0
	for key, value := range u.entries.edits {
		answerBytes += len(key) + len(value)
	}
	growth := len(unasked) * (answerBytes/asked + bytesPerHash)

	// A commit holds the previous version of the table, the edited one, and the one that the import builds.
	const versions = 3
	return u.job.Memory.Reserve(int64(versions*growth + bytesPerHash*len(u.words)))
}

// renew looks up the probes in the job's span again, and returns how much of the span it has covered.
func (u *update) renew() (span uint64, err error) {
	sortByRank(u.renewals, u.renewalOffset)
	for _, probe := range u.renewals {
		if !u.job.Server.HasBudget() {
			return u.renewalOffset(probe), nil
		}
		if err := u.lookUp(probe); err != nil {
			return 0, err
		}
	}
	return u.job.RenewSpan, nil
}

// renewalOffset returns how far a probe is beyond the start of the renewal. The subtraction wraps around, as positions do.
func (u *update) renewalOffset(probe copytable.Probe) uint64 {
	return probe.Position() - u.job.RenewFrom
}

// lookUp looks up one probe on the server, and stores its answer and its proof.
func (u *update) lookUp(probe copytable.Probe) error {
	answer, err := u.fetchAnswer(probe.Key)
	if errors.Is(err, errRowsChanged) {
		u.postponed++
		return nil
	}
	if err != nil {
		return err
	}
	encoded := answer.Encode()
	u.proofs[probe.Position()] = probe.Proof(encoded)
	if answer.Status == copytable.NotFound {
		encoded = "" // A proof without an entry means "not found".
	}
	u.entries.set(probe.Key, encoded)
	return u.job.Memory.Check(int64(len(encoded)))
}

// sortByRank computes each rank only once, because a large copy has hundreds of thousands of probes.
func sortByRank(probes []copytable.Probe, rank func(copytable.Probe) uint64) {
	type rankedProbe struct {
		copytable.Probe
		rank uint64
	}
	ranked := make([]rankedProbe, len(probes))
	for i, probe := range probes {
		ranked[i] = rankedProbe{Probe: probe, rank: rank(probe)}
	}
	slices.SortFunc(ranked, func(a, b rankedProbe) int { return cmp.Compare(a.rank, b.rank) })
	for i := range ranked {
		probes[i] = ranked[i].Probe
	}
}
