package copyfill

// An update brings a copy in line with the server's present rows, with as few lookups as possible. Take the query SELECT goto FROM alias
// WHERE user = '%u' AND domain = '%d', and a table with the one row (ann, example.com, bob).
//
//  1. The update indexes the rows by their words (words.go). Only a key with "ann" or "example.com" can find the row.
//  2. It tests the keys that have ever been witnesses (verify.go), and looks for more in a challenge (challenge.go).
//  3. It lists the probes (probes.go). A copy with a doubt has no templates, and answers only for the very keys that it has asked.
//  4. It asks the server for each probe that lacks a valid proof, and for a few old ones (lookups.go). If the row's target changes from
//     bob to eve, the proof of ann@example.com no longer matches.
//  5. It tests variations of the keys that were found, such as annq@example.com, which may turn out to be new witnesses.
//  6. It adds the words and the proofs to the edits, so that a lookup in the copy can check them.
//
// Invariant: the copy answers only for a probe with a matching proof, and gives a temporary error otherwise. So an update that runs out of
// its budget for lookups leaves the copy incomplete, but never wrong. The next update continues the work.
//
// A copy is called finished once all its probes have been asked. It stays finished when later changes make some of them pending again.

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict/fallback/copytable"
)

// noProof marks a probe that has yet to be asked.
const noProof = 0

// An update holds the state of one call of Update.
type update struct {
	job     Job
	entries *entries        // the stored copy, with the edits so far
	rule    *copytable.Rule // maps a key to its probe; steps 2 and 5 may add a doubt to it
	privacy *privacyFilter  // nil unless the stored copy has an unfiltered sample

	// words describes the rows of the job. laterRows is nil unless a lookup has seen other rows; see laterrows.go.
	words     copytable.Set
	laterRows *rowIndex

	// Steps 2 and 5 set these.
	witnesses []string
	templates map[string]copytable.Answer // the server's answers for the templates that were tested

	// Step 3 sets these, and step 4 completes them.
	oldProofs copytable.Set     // those of the stored copy
	proofs    map[uint64]uint64 // the proof of each probe, or noProof, by Probe.Position
	pending   []copytable.Probe // the probes without a matching proof
	renewals  []copytable.Probe // the probes that have one, but are due to be asked again
	learned   int               // the number of probes that come from Postfix's lookups instead of the rows
	postponed int               // the number of answers that were dropped, because their rows had changed
}

// Update returns the edits that bring a copy up to date.
func Update(job Job) (Result, error) {
	return updateWith(job, chooseKeys)
}

// A keyChooser calls add for each key that is worth asking. It only decides which keys have an answer, so tests can pass a random one.
type keyChooser func(job Job, rule *copytable.Rule, words copytable.Set, add func(key string))

// updateWith takes the six steps.
func updateWith(job Job, choose keyChooser) (Result, error) {
	stored := openEntries(job.Stored, job.Query)
	u := &update{
		job:       job,
		entries:   stored,
		privacy:   newPrivacyFilter(stored, job),
		rule:      job.Query.rule(job.RowsDoubt),
		proofs:    map[uint64]uint64{},
		templates: map[string]copytable.Answer{},
	}

	// Step 1: index the rows.
	if err := checkRoomForIndex(job); err != nil {
		return Result{}, err
	}
	index := indexRows(job.Query, job.Tables, u.rule)
	index.applyTo(u.rule)
	u.words = index.words

	// Step 2: test the possible witnesses.
	if err := u.retestWitnesses(); err != nil {
		return Result{}, err
	}
	challenge, err := u.continueChallenge()
	if err != nil {
		return Result{}, err
	}

	// Step 3: list the probes.
	hasListedTemplates := !u.hasDoubt()
	if err := u.listProbes(choose); err != nil {
		return Result{}, err
	}

	// Step 4: ask the server.
	unasked, renewedSpan, err := u.askProbes()
	if err != nil {
		return Result{}, err
	}
	u.rule.IsRefilling = u.isRefilling(unasked)
	result := u.summarize(unasked, renewedSpan)
	result.Challenge = challenge
	result.Pending += challenge.left

	// Step 5: look for new witnesses.
	if err := u.seekWitnesses(u.samples(result)); err != nil {
		return Result{}, err
	}
	result.HasDoubt = u.hasDoubt()
	if result.HasDoubt && hasListedTemplates {
		// The keys that must replace the templates are pending too. Only the next update lists them, so the count is a lower bound.
		result.Pending = max(result.Pending, 1)
	}
	result.IsFinished = result.ContinuesFinishedCopy || result.Pending == 0

	// Step 6: complete the edits.
	u.storeHeader(result)
	u.storeSets()
	result.Edits = u.entries.edits
	return result, nil
}

func (u *update) hasDoubt() bool {
	return u.rule.Doubt != ""
}

// summarize returns what is known after step 4. unasked are the pending probes that the budget has not reached.
func (u *update) summarize(unasked []copytable.Probe, renewedSpan uint64) Result {
	startsAfresh := u.entries.startsAfresh()
	isStoredCopyFinished := u.entries.isStoredCopyFinished()
	result := Result{
		StartsAfresh:          startsAfresh,
		ReplacesFinishedCopy:  isStoredCopyFinished && startsAfresh,
		ContinuesFinishedCopy: isStoredCopyFinished && !startsAfresh,
		HasSecretValues:       u.job.Query.HasSecretValues,
		UsesSiteNames:         usesSiteNames(u.rule), // whether the probes depend on tables that the query does not use
		Probes:                len(u.proofs),
		Pending:               len(unasked) + u.postponed,
		RenewedSpan:           renewedSpan, // how far the renewal of old answers has advanced
	}
	result.Unanswered = result.Pending
	for _, probe := range u.pending {
		result.Unproven = append(result.Unproven, probe.Key)
	}
	u.describeChanges(&result, unasked)
	return result
}

// storeHeader writes the entries that tell a lookup how to read the copy.
func (u *update) storeHeader(result Result) {
	header := copytable.Header{
		QueryDigest: u.job.Query.Definition,
		Rule:        u.rule,
		Incomplete:  u.rule.Doubt,
		ControlKey:  u.job.Query.KeyForServerTest(),
		Witnesses:   strings.Join(u.witnesses, " "),
	}
	if !result.IsFinished {
		header.Incomplete = copytable.Unfinished
	}
	report := copytable.Report{Sample: namesForRehearsal(u.job.Sample), MaxAge: MaxAge(u.job.Query, result)}
	for _, entries := range []map[string]string{header.Entries(), report.Entries()} {
		for key, value := range entries {
			u.entries.set(key, value)
		}
	}
}

// storeSets replaces the proofs and the words. They are written together, because each proof was computed from these words.
func (u *update) storeSets() {
	proofs := slices.Sorted(maps.Values(u.proofs))
	proofs = slices.DeleteFunc(proofs, func(proof uint64) bool { return proof == noProof })
	u.entries.replaceSet(copytable.ProofsPrefix, proofs)
	u.entries.replaceSet(copytable.WordsPrefix, u.words)
}
