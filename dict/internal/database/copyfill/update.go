package copyfill

// A fallback copy stores the answers of an SQL or LDAP server, for the time when that server is down. An update brings it in line with the
// server's present rows, with as few lookups as possible. It uses these terms:
//
//   - A word is a name that occurs in the rows, such as "ann" or "example.com". It links a key to the rows that can affect its answer.
//   - A probe is what the copy stores an answer for. It is a key, such as ann@example.com, or a template, such as {user}@example.com, which
//     stands for all users that occur in no row.
//   - A proof is a hash of a probe, its answer, and the rows that can affect that answer. It stops matching when one of those rows changes.
//   - A doubt is a reason not to trust templates, such as a query with LIKE. With a doubt, only keys are probes.
//   - A witness is a key for which the server has contradicted a template. It causes a doubt.
//   - A copy is finished once all its probes have been asked. It stays finished when later changes make some of them pending again.
//
// Invariant: the copy answers only for a probe with a matching proof, and gives a temporary error otherwise. So an update that runs out of
// its budget for lookups leaves the copy incomplete, but never wrong. The next update continues the work.
//
// The steps are:
//
//  1. Index the rows by the words in them, from which proofs are computed (words.go).
//  2. Test the keys that may be witnesses (verify.go). This comes before step 3, because a doubt changes what the probes are.
//  3. List all probes, and keep the proofs that still match (probes.go).
//  4. Ask the server for the other probes, and renew some old answers (lookups.go).
//  5. Test variations of the keys that were found, which may reveal new witnesses.
//  6. Add the header, the words and the proofs to the edits.

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict/internal/database/copytable"
)

// noProof marks a probe that has yet to be asked.
const noProof = 0

// An update holds the state of one call of Update.
type update struct {
	job     Job
	entries *entries        // the stored copy, with the edits so far
	rule    *copytable.Rule // maps a key to its probe; steps 2 and 5 may add a doubt to it

	// Step 1 sets this.
	words copytable.Set

	// Steps 2 and 5 set these.
	witnesses []string
	templates map[string]copytable.Answer // the server's answers for the templates that were tested

	// Step 3 sets these, and step 4 completes them.
	oldProofs copytable.Set     // those of the stored copy
	proofs    map[uint64]uint64 // the proof of each probe, or noProof, by Probe.Position
	pending   []copytable.Probe // the probes without a matching proof
	renewals  []copytable.Probe // the probes that have one, but are due to be asked again
	notFound  []string          // the probes whose answer is "not found"
	learned   int               // the number of probes that come from Postfix's lookups instead of the rows
}

// Update returns the edits that bring a copy up to date.
func Update(job Job) (Result, error) {
	return updateWith(job, chooseKeys)
}

// A keyChooser calls add for each key that is worth asking. It only decides which keys have an answer, so tests can pass a random one.
type keyChooser func(job Job, rule *copytable.Rule, words copytable.Set, add func(key string))

// updateWith takes the six steps.
func updateWith(job Job, choose keyChooser) (Result, error) {
	u := &update{
		job:       job,
		entries:   openEntries(job.Stored, job.Query),
		rule:      job.Query.rule(job.RowsDoubt),
		proofs:    map[uint64]uint64{},
		templates: map[string]copytable.Answer{},
	}

	// Step 1: index the rows.
	u.words, u.rule.CommonRows = collectWords(job.Query, job.Tables, u.rule)

	// Step 2: test the possible witnesses.
	previousWitnesses := strings.Fields(u.entries.previous.Witnesses)
	if err := u.seekWitnesses(slices.Concat(previousWitnesses, job.Reported)); err != nil {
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
	result := u.summarize(unasked, renewedSpan)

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
	u.storeNotFound()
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
		Pending:               len(unasked),
		RenewedSpan:           renewedSpan, // how far the renewal of old answers has advanced
	}
	u.describeChanges(&result, unasked)
	return result
}

// storeNotFound writes "not found" for the probes that need it. This release infers that answer from a proof without an entry. But a node
// of release 1.4 may read the copy too, and would take the answer of a more general template.
func (u *update) storeNotFound() {
	for _, probe := range u.notFound {
		hasEntry := u.entries.get(probe) != ""
		if !hasEntry && copytable.NeedsEntry(probe, u.rule.Delimiters, u.entries.get) {
			u.entries.set(probe, copytable.Answer{Status: copytable.NotFound}.Encode())
		}
	}
}

// storeHeader writes the entries that tell a lookup how to read the copy.
func (u *update) storeHeader(result Result) {
	header := copytable.Header{
		Definition: u.job.Query.Definition,
		Rule:       u.rule,
		Incomplete: u.rule.Doubt,
		ControlKey: u.job.Query.KeyForServerTest(),
		Witnesses:  strings.Join(u.witnesses, " "),
	}
	if !result.IsFinished {
		header.Incomplete = copytable.Unfinished
	}
	for key, value := range header.Entries() {
		u.entries.set(key, value)
	}
}

// storeSets replaces the proofs and the words. They are written together, because each proof was computed from these words.
func (u *update) storeSets() {
	proofs := slices.Sorted(maps.Values(u.proofs))
	proofs = slices.DeleteFunc(proofs, func(proof uint64) bool { return proof == noProof })
	u.entries.replaceSet(copytable.ProofsPrefix, proofs)
	u.entries.replaceSet(copytable.WordsPrefix, u.words)
}
