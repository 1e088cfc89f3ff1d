package copyfill

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"postraft/dict/internal/database/copytable"
)

// This file has the steps of an update. A probe is a key or a template that the copy should have an answer for, and its proof records
// that it was asked while its rows were as they are now; see package copytable. An update lists all probes, keeps the proofs that still
// hold, and asks for the others.

// maxLearned limits the keys that are in a copy only because a live lookup has found them. Strangers choose those.
const maxLearned = 10_000

// An update holds the state of Update.
type update struct {
	job     Job
	entries *entries
	rule    *copytable.Rule // verify.go may add a doubt to it
	words   copytable.Set

	// listProbes sets these, and the steps that ask complete them.
	oldProofs copytable.Set
	proofs    map[uint64]uint64 // by the position of each probe; noProof until it has been asked
	pending   []copytable.Probe // those that had no proof
	renewals  []copytable.Probe // those that have one, and are due for renewal
	notFound  []string          // those with that answer
	learned   int               // the number of probes that only a live lookup has suggested

	witnesses []string                    // see verify.go
	templates map[string]copytable.Answer // the answers that verify.go has asked for
}

const noProof = 0

// Update returns the edits that bring a copy up to date.
func Update(job Job) (Result, error) {
	return updateWith(job, chooseKeys)
}

// A keyChooser calls add for each key that is worth asking. Whatever it chooses, the answers of the copy are right.
type keyChooser func(job Job, rule *copytable.Rule, words copytable.Set, add func(key string))

func updateWith(job Job, choose keyChooser) (Result, error) {
	u := &update{
		job:       job,
		entries:   openEntries(job.Stored, job.Query),
		rule:      job.Query.rule(job.RowsDoubt),
		proofs:    map[uint64]uint64{},
		templates: map[string]copytable.Answer{},
	}
	u.words = readWords(job.Query, job.Tables, u.rule)

	// A doubt changes which keys are probes, so the keys that may raise one are tested first.
	suspects := slices.Concat(strings.Fields(u.entries.previous.Witnesses), job.Reported)
	if err := u.seekWitnesses(suspects); err != nil {
		return Result{}, err
	}
	listedWithDoubt := u.rule.Doubt != ""
	if err := u.listProbes(choose); err != nil {
		return Result{}, err
	}
	result, err := u.askProbes()
	if err != nil {
		return Result{}, err
	}
	if err := u.seekWitnesses(u.samples(result)); err != nil {
		return Result{}, err
	}

	result.HasDoubt = u.rule.Doubt != ""
	if result.HasDoubt && !listedWithDoubt {
		result.Pending = max(result.Pending, 1) // The next update must list the probes again.
	}
	result.IsFinished = result.WasFinished || result.Pending == 0
	u.store(result.IsFinished)
	result.Edits = u.entries.edits
	return result, nil
}

// listProbes finds all probes, and sorts them into those with and without a valid proof.
func (u *update) listProbes(choose keyChooser) error {
	u.oldProofs = u.entries.storedSet(copytable.ProofsPrefix)
	choose(u.job, u.rule, u.words, u.consider)
	u.considerStored()
	return u.job.Memory.Err()
}

// askProbes asks as many probes as the budget allows, and describes the changes of the answers.
func (u *update) askProbes() (Result, error) {
	if err := u.askReported(); err != nil {
		return Result{}, err
	}
	unasked, err := u.askPending()
	if err != nil {
		return Result{}, err
	}
	if err := u.checkFinalSize(unasked); err != nil {
		return Result{}, err
	}
	renewedSpan, err := u.renew()
	if err != nil {
		return Result{}, err
	}

	result := Result{
		StartsAfresh:         u.entries.startsAfresh(),
		ReplacesFinishedCopy: u.entries.startsAfresh() && u.entries.wasPreviousFinished(),
		HasSecretValues:      u.job.Query.HasSecretValues,
		WasFinished:          !u.entries.startsAfresh() && u.entries.wasPreviousFinished(),
		UsesSiteNames:        usesSiteNames(u.rule),
		Probes:               len(u.proofs),
		Pending:              len(unasked),
		RenewedSpan:          renewedSpan,
	}
	u.describeChanges(&result, unasked)
	return result, nil
}

// consider makes the probe for a key a part of the copy.
func (u *update) consider(key string) {
	if key == "" || len(key) > copytable.MaxKeyLen {
		return
	}
	probe := u.rule.ProbeFor(key, u.words)
	position := probe.Position()
	if _, isKnown := u.proofs[position]; isKnown || u.isUnused(probe.Key) {
		return
	}
	const bytesPerProbe = 100
	if err := u.job.Memory.Check(bytesPerProbe); err != nil {
		return // The reservation keeps the error for listProbes.
	}

	answer := u.entries.answer(probe.Key)
	proof := probe.Proof(answer)
	if !u.oldProofs.Contains(proof) {
		u.proofs[position] = noProof
		u.pending = append(u.pending, probe)
		return
	}
	u.proofs[position] = proof
	if !copytable.IsPositive(answer) {
		u.notFound = append(u.notFound, probe.Key)
	}
	if u.renewalOffset(probe) < u.job.RenewSpan {
		u.renewals = append(u.renewals, probe)
	}
}

// isUnused reports whether a probe is a template that no lookup would use.
func (u *update) isUnused(probe string) bool {
	return u.rule.Doubt != "" && copytable.HasMarker(probe)
}

// considerStored keeps the entries that are still probes, whether or not they were chosen this time, and deletes the others.
func (u *update) considerStored() {
	for key := range u.entries.storedProbes {
		if _, isKnown := u.proofs[copytable.Probe{Key: key}.Position()]; isKnown {
			continue
		}
		if u.isUnused(key) || u.rule.ProbeFor(key, u.words).Key != key {
			u.entries.set(key, "")
		} else {
			u.learned++
		}
		u.consider(key)
	}
}

// askReported asks for the keys that relays have reported, whether or not they have a proof.
func (u *update) askReported() error {
	asked := map[string]bool{}
	for _, key := range slices.Concat(u.witnesses, u.job.Reported) {
		probe := u.rule.ProbeFor(key, u.words)
		_, isKnown := u.proofs[probe.Position()]
		if !isAskable(key) || asked[probe.Key] || !isKnown && u.learned >= maxLearned {
			continue
		}
		if !isKnown {
			u.learned++
		}
		asked[probe.Key] = true
		if err := u.ask(probe); err != nil {
			return err
		}
	}
	return nil
}

// askPending asks the probes without a proof, and returns those for which the budget has not sufficed.
//
// Every message needs the most general templates, so they come first. The others begin at a random position. Probes that change all the
// time thus cannot starve the rest, and those that are asked are a fair sample for Result.Lost.
func (u *update) askPending() (unasked []copytable.Probe, err error) {
	start := rand.Uint64()
	sortByRank(u.pending, func(probe copytable.Probe) uint64 {
		if copytable.HasMarker(probe.Key) && probe.Stamp == u.rule.CommonRows {
			return 0
		}
		return probe.Position() - start
	})
	for i, probe := range u.pending {
		if u.proofs[probe.Position()] != noProof {
			continue // It was reported.
		}
		if !u.job.Server.HasBudget() {
			return u.pending[i:], nil
		}
		if err := u.ask(probe); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// checkFinalSize refuses a copy in its first round if the memory will not suffice for the last, judging by the answers so far.
func (u *update) checkFinalSize(unasked []copytable.Probe) error {
	asked := len(u.pending) - len(unasked)
	isFirstFill := u.entries.startsAfresh() || !u.entries.wasPreviousFinished()
	if !isFirstFill || asked == 0 || len(unasked) == 0 {
		return nil
	}
	const bytesPerHash = 11 // in a bucket
	answerBytes := 0
	for key, value := range u.entries.edits {
		answerBytes += len(key) + len(value)
	}
	growth := len(unasked) * (answerBytes/asked + bytesPerHash)

	// A commit holds the previous version of the table, the edited one, and the one that the import builds.
	const versions = 3
	return u.job.Memory.Reserve(int64(versions*growth + bytesPerHash*len(u.words)))
}

// renew asks the probes in the job's span again, and returns how far it has come.
func (u *update) renew() (span uint64, err error) {
	sortByRank(u.renewals, u.renewalOffset)
	for _, probe := range u.renewals {
		if !u.job.Server.HasBudget() {
			return u.renewalOffset(probe), nil
		}
		if err := u.ask(probe); err != nil {
			return 0, err
		}
	}
	return u.job.RenewSpan, nil
}

// renewalOffset returns how far a probe is beyond the start of the renewal. The subtraction wraps around, as positions do.
func (u *update) renewalOffset(probe copytable.Probe) uint64 {
	return probe.Position() - u.job.RenewFrom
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

// ask asks one probe, and stores its answer and its proof.
func (u *update) ask(probe copytable.Probe) error {
	answer, err := ask(u.job, probe.Key)
	if err != nil {
		return err
	}
	encoded := answer.Encode()
	u.proofs[probe.Position()] = probe.Proof(encoded)
	if answer.Status == copytable.NotFound {
		u.notFound = append(u.notFound, probe.Key)
		encoded = ""
	}
	u.entries.set(probe.Key, encoded)
	return u.job.Memory.Check(int64(len(encoded)))
}

// store adds the header, the words and the proofs to the edits.
func (u *update) store(isFinished bool) {
	header := copytable.Header{
		Definition: u.job.Query.Definition,
		Rule:       u.rule,
		Incomplete: u.rule.Doubt,
		ControlKey: u.job.Query.ControlKey(),
		Witnesses:  strings.Join(u.witnesses, " "),
	}
	if !isFinished {
		header.Incomplete = copytable.Unfinished
	}
	for _, probe := range u.notFound {
		if u.entries.get(probe) == "" && copytable.NeedsEntry(probe, u.rule.Delimiters, u.entries.get) {
			u.entries.set(probe, u.entries.answer(probe))
		}
	}
	for key, value := range header.Entries() {
		u.entries.set(key, value)
	}

	proofs := slices.DeleteFunc(slices.Sorted(maps.Values(u.proofs)), func(proof uint64) bool { return proof == noProof })
	u.entries.replaceSet(copytable.ProofsPrefix, proofs)
	u.entries.replaceSet(copytable.WordsPrefix, u.words)
}
