package probing

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"postraft/dict/internal/copytable"
)

// This file tests whether a copy is complete. A copy stores the server's answers for its probes: keys, and templates that stand for many
// keys, such as "any other user in example.com". The templates are right only if the probes include every name that the query treats
// specially, so the server is also asked for sample keys that are not probes.
//
// For example, the templates imply "not found" for annq@example.com, but the query matches prefixes and finds ann@example.com. That key
// is a witness, and the copy counts as incomplete while it has one. The key is also learned: it becomes a probe.
//
// Prober.entries and Prober.queue are caches. Whatever changes their inputs here sets them to nil.

const (
	// sampleInterval is the time between two sets of samples.
	sampleInterval = 5 * time.Minute

	variedKeys = 12  // the number of found keys whose variations are sampled
	maxSampled = 500 // the number of domains for one sampled local part, and of local parts for one sampled domain

	sampledLocals  = 3 // the number of local parts that are combined with many domains
	sampledDomains = 1 // the number of domains that are combined with many local parts

	maxWitnesses = 8
	maxLearned   = 10_000
	maxPending   = 10_000
)

// A verifier has the state of the tests. The zero value has made none.
type verifier struct {
	pending   []string // the keys to test, in order
	sampledAt time.Time
	witnesses map[string]time.Time // when each was last tested

	// learned has the keys that no row suggests, but that the server finds. They are probes too.
	learned map[string]bool
}

// inheritFindings takes the witnesses and the learned keys from the copy of an earlier reader.
func (p *Prober) inheritFindings(previous copytable.Copy, entries map[string]string) {
	for _, key := range strings.Fields(previous.Witnesses) {
		p.addWitness(key)
	}
	if previous.Incomplete == "" {
		return
	}
	for key, stored := range entries {
		if p.probes[key] == nil && isAskable(key) && copytable.Decode(stored).Status == copytable.Found {
			p.learn(key)
		}
	}
}

func (p *Prober) addWitness(key string) {
	if p.verifier.witnesses == nil {
		p.verifier.witnesses = map[string]time.Time{}
	}
	if _, isKnown := p.verifier.witnesses[key]; !isKnown && len(p.verifier.witnesses) < maxWitnesses {
		p.verifier.witnesses[key] = time.Now()
		p.entries = nil
	}
}

// learn makes a key a probe.
func (p *Prober) learn(key string) {
	if p.verifier.learned == nil {
		p.verifier.learned = map[string]bool{}
	}
	if len(p.verifier.learned) < maxLearned && p.probes[key] == nil {
		p.verifier.learned[key] = true
		p.probes[key] = &probe{key: key, urgency: direct}
		p.queue = nil
		p.entries = nil
	}
}

// takeReports schedules the keys that relays have reported. Most are probes whose answers have changed since they were asked.
func (p *Prober) takeReports(keys []string) {
	var others []string
	for _, key := range keys {
		switch {
		case p.probes[key] != nil:
			p.probes[key].urgency = direct
			p.queue = nil
		case !isAskable(key):
			continue
		case p.knownDoubt() != "":
			p.learn(key) // The copy is known to be incomplete, so a test would prove nothing new.
		default:
			others = append(others, key)
		}
	}
	pending := slices.Concat(others, p.verifier.pending)
	p.verifier.pending = pending[:min(len(pending), maxPending)]
}

// verify tests keys until a deadline. The first pass ends with the first set of samples.
func (p *Prober) verify(server Server, deadline time.Time) error {
	if !p.isFinished && p.hasUrgentProbes() {
		return nil
	}
	v := &p.verifier
	if len(v.pending) == 0 && p.knownDoubt() == "" && time.Since(v.sampledAt) >= sampleInterval {
		v.pending = p.samples()
		v.sampledAt = time.Now()
	}
	for key, testedAt := range v.witnesses {
		if time.Since(testedAt) >= minAge {
			v.witnesses[key] = time.Now()
			v.pending = slices.Insert(v.pending, 0, key)
		}
	}

	for count := 0; len(v.pending) > 0 && (count < minLookups || time.Now().Before(deadline)); count++ {
		if err := p.test(server, v.pending[0]); err != nil {
			return err
		}
		v.pending = v.pending[1:]
	}
	if !p.isFinished && len(v.pending) == 0 {
		p.isFinished = true
		p.entries = nil
	}
	return nil
}

// test compares the server's answer for a key with what the templates imply, and updates the witnesses and the learned keys.
func (p *Prober) test(server Server, key string) error {
	actual, err := askKey(server, p.query, key)
	if err != nil {
		return err
	}
	covering := p.probesCovering(key)
	implied := p.impliedAnswer(covering, key)

	// The answers of the templates may just be outdated.
	if contradicts(implied, actual) {
		p.queue = nil
		for _, pr := range covering {
			if err := p.renew(server, pr); err != nil {
				return err
			}
		}
		implied = p.impliedAnswer(covering, key)
	}

	if contradicts(implied, actual) {
		p.addWitness(key)
	} else {
		p.removeWitness(key)
	}
	if actual.Status == copytable.Found && !implied.Agrees(actual) {
		p.learn(key)
	}
	return nil
}

// probesCovering returns the probes that a lookup of a key would consult, except learned ones.
func (p *Prober) probesCovering(key string) []*probe {
	var covering []*probe
	for _, form := range copytable.Split(key, p.query.Delimiters).Forms() {
		if pr := p.probes[form]; pr != nil && !p.verifier.learned[form] {
			covering = append(covering, pr)
		}
	}
	return covering
}

// impliedAnswer returns what a complete copy that has only some probes would answer for a key.
func (p *Prober) impliedAnswer(probes []*probe, key string) copytable.Answer {
	entries := p.compress(slices.Values(probes))
	return p.asComplete(entries).Lookup(key)
}

// contradicts reports whether a copy would give a definite answer that differs from the server's.
func contradicts(implied, actual copytable.Answer) bool {
	return implied.Status != copytable.Unknown && !implied.Agrees(actual)
}

func (p *Prober) removeWitness(key string) {
	if _, isWitness := p.verifier.witnesses[key]; isWitness {
		delete(p.verifier.witnesses, key)
		p.entries = nil
	}
}

// samples returns keys that are not probes, and for which a query with hidden names or patterns is likely to contradict the templates.
func (p *Prober) samples() []string {
	keys := []string{"192.0.2.1", "2001:db8::1", "a.b.invalid", ".invalid", "a-b@c-d.invalid", "a+b@c.invalid", "a.b@c.invalid", "0@0.invalid"}
	for _, key := range choose(p.foundKeys(), variedKeys) {
		keys = append(keys, variations(key)...)
	}

	locals := p.pairs.locals.sorted()
	domains := p.pairs.hosted.sorted()
	for _, local := range choose(locals, sampledLocals) {
		for _, domain := range choose(domains, maxSampled) {
			keys = append(keys, local+"@"+domain)
		}
	}
	for _, domain := range choose(domains, sampledDomains) {
		for _, local := range choose(locals, maxSampled) {
			keys = append(keys, local+"@"+domain)
		}
	}
	return slices.DeleteFunc(keys, func(key string) bool { return p.probes[key] != nil || !isAskable(key) })
}

// variations returns keys that a pattern, or a function of the key, might not tell from the given one. They have a character removed, or
// a delimiter or the arbitrary letter "q" added: ann@example.com yields annq@example.com and a.nn@example.com, among others.
func variations(key string) []string {
	local, domain, isAddress := splitAddress(key)
	varied := []string{"q" + key, key + "q", key + ".q", "q." + key, key[:len(key)-1]}
	if !isAddress || local == "" {
		return varied
	}
	varied = append(varied, local+"@q."+domain, local[:len(local)-1]+"@"+domain)
	for _, glue := range []string{"", "+", "-", "_", ".", "="} {
		varied = append(varied, local+glue+"q@"+domain, local[:1]+glue+local[1:]+"@"+domain)
	}
	return varied
}

// choose returns up to count different names at random.
func choose(names []string, count int) []string {
	shuffled := slices.Clone(names)
	rand.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
	return shuffled[:min(count, len(shuffled))]
}
