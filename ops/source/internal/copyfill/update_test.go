package copyfill

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/dict/fallback/copytable"
)

// An inventor makes up untidy names and rows. It draws from few, so that they often meet.
type inventor struct {
	*rand.Rand
}

func (i inventor) pick(names ...string) string {
	return names[i.IntN(len(names))]
}

func (i inventor) local() string {
	return i.pick("ann", "ann.lee", "lee", "Bob", "rené", "rene", "o'hara", "sales-eu", "a+b", "ann+lee", "example.com", "7")
}

func (i inventor) domain() string {
	return i.pick("example.com", "Example.BERLIN", "ann.lee", "köln.example", "mail", "a-b.photography")
}

func (i inventor) row(table string) row {
	id := i.pick("1", "2", "3")
	switch table {
	case "zone":
		return row{"id": id, "name": i.domain(), "active": i.pick("0", "1", "1")}
	case "twin":
		return row{"name": i.domain(), "base": i.domain()}
	case "box":
		return row{
			"login":   i.local(),
			"zone_id": id,
			"address": i.local() + "@" + i.domain(),
			"others":  i.local() + "," + i.local(),
			"enabled": i.pick("0", "1", "1"),
		}
	case "alias":
		return row{"source": i.pick("", "ann", "lee", i.local()) + "@" + i.domain(), "target": i.pick("ann", "lee") + "@" + i.domain()}
	default:
		return row{"mode": i.pick("OK", "HOLD")}
	}
}

// change adds, removes or edits a row.
func (i inventor) change(db database) {
	table := i.pick("zone", "twin", "box", "box", "alias", "alias", "setting")
	other := i.row(table)
	if len(db[table]) == 0 || i.IntN(2) == 0 {
		db[table] = append(db[table], other)
		return
	}
	index := i.IntN(len(db[table]))
	if i.IntN(2) == 0 {
		db[table] = slices.Delete(db[table], index, index+1)
		return
	}
	for _, column := range []string{"id", "name", "active", "base", "login", "zone_id", "address", "others", "enabled", "source", "target", "mode"} {
		if value, exists := other[column]; exists && i.IntN(3) == 0 {
			db[table][index][column] = value
		}
	}
}

func (i inventor) key() string {
	local := i.pick(i.local(), i.local(), "zoe", "ann_lee", "lee+ann", "")
	domain := i.pick(i.domain(), i.domain(), "far.test", "koln.example")
	key := i.pick(local+"@"+domain, local+"@"+domain, local+"@", domain, "."+domain)
	if i.IntN(10) == 0 {
		return key
	}
	return strings.ToLower(key)
}

// choosers returns the real choice of keys, and some that are bad on purpose.
func choosers(random inventor) map[string]keyChooser {
	return map[string]keyChooser{
		"real": chooseKeys,
		"only templates": func(job Job, rule *copytable.Rule, words copytable.Set, add func(string)) {
			chooseKeys(job, rule, words, func(key string) {
				if copytable.HasMarker(key) {
					add(key)
				}
			})
		},
		"random": func(_ Job, _ *copytable.Rule, _ copytable.Set, add func(string)) {
			for range 40 {
				add(random.key())
			}
		},
	}
}

// TestUpdate_NeverWrong ensures that each answer equals the server's as of the last round, or is unknown. That must hold whichever keys
// are chosen, and however few a round can ask. With the real choice and enough lookups, each key that the server finds has an answer.
func TestUpdate_NeverWrong(t *testing.T) {
	for name, queried := range tables() {
		for choice := range choosers(inventor{}) {
			t.Run(name+"/"+choice, func(t *testing.T) {
				answers := 0
				for seed := range testkit.Size(2, 200) {
					random := inventor{rand.New(rand.NewPCG(uint64(seed), 0))}
					s := newSite(t, database{}, queried)
					s.choose = choosers(random)[choice]
					answers += checkRounds(s, random, choice == "real")
				}
				if answers < 500 {
					t.Errorf("only %d keys had an answer, so the comparison shows little", answers)
				}
			})
		}
	}
}

// checkRounds compares a copy with its server after each of some rounds, and returns the number of answers.
func checkRounds(s *site, random inventor, mustFindAll bool) (answers int) {
	for range 25 {
		for range 1 + random.IntN(4) {
			random.change(s.db)
		}
		budget := []int{0, 5, unlimited}[random.IntN(3)]
		if result := s.round(budget, s.withSample); result.HasDoubt {
			s.t.Fatalf("the copy has a doubt: %s", s.stored["{rule}"])
		}
		for range 100 {
			key := random.key()
			got, want := s.lookUp(key), s.liveAnswer(key)
			isKnownMail := want.Status == copytable.Found && key == strings.ToLower(key) && isPlainName(key) && strings.Contains(key, "@")
			if got.Status != copytable.Unknown {
				answers++
			} else if !mustFindAll || budget != unlimited || !isKnownMail || !s.hasAddress(key) {
				continue
			}
			if !got.Agrees(want) {
				s.t.Fatalf("%s: the copy has %+v, and the server %+v\n%v", key, got, want, s.db)
			}
		}
	}
	return answers
}

// hasAddress reports whether the rows that the query reads have an address in one cell.
func (s *site) hasAddress(key string) bool {
	for _, rows := range s.read(s.query()) {
		for cells := range rows.all {
			if slices.ContainsFunc(cells, func(cell Cell) bool { return equal(cell.Value, key) }) {
				return true
			}
		}
	}
	return false
}

// TestUpdate_LargeSite ensures that a large site's addresses and outside senders have answers, at about one lookup for each address that
// the query can find, and that a new reader asks nothing.
func TestUpdate_LargeSite(t *testing.T) {
	const domains = 11
	for name, maxLookups := range map[string]int{"behind a join": 1500, "login and domain": 1500, "alias domain": 600} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, largeDatabase(domains), tables()[name])
			if result := s.round(unlimited); !result.IsFinished || s.lookups > maxLookups {
				t.Errorf("finished: %v, after %d lookups", result.IsFinished, s.lookups)
			}
			s.wantAnswers("first.last7@d0.berlin", "first.last1007@d10.berlin", "first.last7@old-d0.berlin", "zoe@d0.berlin",
				"first.last7@far.test", "first@far.test", "last7@far.test", "d0.berlin", "@d0.berlin", "first.last7")

			if result := s.round(unlimited); s.lookups > 0 || len(result.Edits) > 0 {
				t.Errorf("the next round has made %d lookups and %d edits", s.lookups, len(result.Edits))
			}
		})
	}
}

// TestUpdate_Namesakes ensures that a large site has answers for a local part of one domain in another that has a catch-all, and at a
// provider whose addresses are in the rows.
func TestUpdate_Namesakes(t *testing.T) {
	db := largeDatabase(8)
	db["box"] = append(db["box"], row{"address": "info@d3.berlin"}, row{"address": "somebody@provider.test"})
	db["alias"] = []row{{"source": "@d0.berlin", "target": "first.last0@d0.berlin"}}
	s := newSite(t, db, tables()["catch-all unless a mailbox"])
	s.round(unlimited)
	s.wantAnswers("info@d0.berlin", "first.last700@d0.berlin", "info@provider.test")
}

// TestUpdate_NamesakesInRelayedDomain ensures the same for a domain that has only a few of its mailboxes in the database.
func TestUpdate_NamesakesInRelayedDomain(t *testing.T) {
	db := largeDatabase(8)
	db["zone"] = append(db["zone"], row{"id": "99", "name": "relayed.berlin"})
	db["box"] = append(db["box"], row{"login": "postmaster", "zone_id": "99"}, row{"login": "info", "zone_id": "3"})
	s := newSite(t, db, tables()["login and domain"])
	s.round(unlimited)
	s.wantAnswers("info@relayed.berlin", "first.last700@relayed.berlin")
}

// TestNewNames_DomainAsTarget ensures that an alias from one domain to another relates them, so that they get the same local parts.
func TestNewNames_DomainAsTarget(t *testing.T) {
	db := database{"alias": {{"source": "@former.berlin", "target": "@d1.berlin"}}}
	s := newSite(t, db, tables()["catch-all unless a mailbox"])
	query := s.query()
	names := NewNames([]Query{query}, s.read(query), nil)
	if aliases := names.aliasesOf["former.berlin"]; !slices.Equal(aliases, []string{"d1.berlin"}) {
		t.Errorf("the domain is an alias of %q", aliases)
	}
}

// TestNewNames_BareDomainAsCatchAll ensures that an alias for a domain without "@" counts as its catch-all, even if the query suggests that
// the column also has local parts.
func TestNewNames_BareDomainAsCatchAll(t *testing.T) {
	db := database{"alias": {{"source": "open.berlin", "target": "ann@far.test"}, {"source": "ann@closed.berlin", "target": "ann@far.test"}}}
	s := newSite(t, db, table{query: "SELECT target FROM alias WHERE source = '%d' OR source = '%u'"})
	query := s.query()
	names := NewNames([]Query{query}, s.read(query), nil)
	if !names.hasCatchAll["open.berlin"] || len(names.hasCatchAll) != 1 {
		t.Errorf("the domains with a catch-all are %v", names.hasCatchAll)
	}
}

// TestUpdate_ExtensionThatIsAName ensures that an extension needs no lookup of its own just because some address has that name.
func TestUpdate_ExtensionThatIsAName(t *testing.T) {
	db := database{}
	for _, local := range []string{"ann", "news", "fax", "scan+fax"} {
		db["alias"] = append(db["alias"], row{"source": local + "@example.com", "target": local + "@example.net"})
	}
	s := newSite(t, db, tables()["with or without extension"])
	s.round(unlimited)
	s.wantAnswers("ann+news@example.com", "ann+fax@example.com", "scan+fax@example.com", "scan+news@example.com", "zoe+news@far.test")

	s.db["alias"] = append(s.db["alias"], row{"source": "ann+news@example.com", "target": "reader@example.net"})
	s.round(0)
	s.wantNoAnswer("ann+news@example.com")
	s.round(unlimited)
	s.wantAnswers("ann+news@example.com")
}

// TestUpdate_Withdraws ensures that a change withdraws its answers even in a round that asks nothing, and leaves the others.
func TestUpdate_Withdraws(t *testing.T) {
	s := newSite(t, largeDatabase(3), tables()["behind a join"])
	s.round(unlimited)
	s.db["zone"][1]["active"] = "0"
	s.db["box"] = append(s.db["box"], row{"login": "new", "zone_id": "0", "address": "new@d0.berlin"})

	if result := s.round(0); result.Pending != 101 {
		t.Errorf("%d probes are pending, want those of one domain and one mailbox", result.Pending)
	}
	s.wantNoAnswer("first.last100@d1.berlin", "new@d0.berlin")
	s.wantAnswers("first.last0@d0.berlin", "zoe@d1.berlin")

	s.round(unlimited)
	s.wantAnswers("first.last100@d1.berlin", "new@d0.berlin")
}

// TestUpdate_BusyRowsStarveNothing ensures that a key gets its answer although more others change in each round than can be asked.
func TestUpdate_BusyRowsStarveNothing(t *testing.T) {
	s := newSite(t, largeDatabase(1), tables()["behind a join"])
	s.round(unlimited)
	busy := s.db["box"]
	s.db["box"] = append(s.db["box"], row{"login": "new", "zone_id": "0", "address": "new@d0.berlin"})
	for range 60 { // Each round misses the key with a probability of a half.
		for _, box := range busy {
			box["login"] += "x"
		}
		s.round(len(busy) / 2)
	}
	s.wantAnswers("new@d0.berlin")
}

// TestUpdate_EstimatesLoss ensures that a few lookups reveal a loss of all answers.
func TestUpdate_EstimatesLoss(t *testing.T) {
	s := newSite(t, largeDatabase(3), tables()["behind a join"])
	s.round(unlimited)
	for _, zone := range s.db["zone"] {
		zone["active"] = "0"
	}
	if result := s.round(10); result.Found != 300 || result.Lost != 300 {
		t.Errorf("%d of %d answers are lost", result.Lost, result.Found)
	}
}

// TestUpdate_Witness ensures that the templates end when the server finds keys that no row has, and return when that stops.
func TestUpdate_Witness(t *testing.T) {
	honest := tables()["whole key"]
	s := newSite(t, database{"alias": {{"source": "ann@example.com", "target": "x"}}}, honest)
	s.table.find = func(db database, key, user, domain string) []string {
		return honest.find(db, key[:min(len(key), len("ann@example.com"))], user, domain)
	}
	s.round(unlimited)
	s.wantNoAnswer("ann@example.community", "zoe@far.test")
	s.round(unlimited, func(job *Job) { job.Reported = []string{"ann@example.community"} })
	s.wantAnswers("ann@example.com", "ann@example.community")

	s.table = honest
	s.round(unlimited)
	s.wantAnswers("ann@example.com", "ann@example.community", "zoe@far.test")
}

// TestUpdate_KeepsCapitals ensures that a reported key is stored as it was asked, beside its folded form.
func TestUpdate_KeepsCapitals(t *testing.T) {
	s := newSite(t, database{"alias": {{"source": "jörg@example.com", "target": "x"}}}, tables()["whole key"])
	s.round(unlimited, func(job *Job) { job.Reported = []string{"jÖrg@example.com"} })
	s.round(unlimited)
	s.wantAnswers("jörg@example.com", "jÖrg@example.com", "jorg@example.com")
}

// TestUpdate_Renews ensures that a renewal finds a change that no row shows, and reports how far its budget has reached.
func TestUpdate_Renews(t *testing.T) {
	s := newSite(t, largeDatabase(1), tables()["behind a join"])
	s.round(unlimited)
	find := s.table.find
	s.table.find = func(db database, key, user, domain string) []string {
		return slices.Repeat(find(db, key, user, domain), 2)
	}

	first := s.round(50, func(job *Job) { job.RenewSpan = math.MaxUint64 })
	second := s.round(unlimited, func(job *Job) {
		job.RenewFrom = first.RenewedSpan
		job.RenewSpan = math.MaxUint64 - first.RenewedSpan
	})
	if len(first.Changed) == 0 || len(first.Changed)+len(second.Changed) != 100 {
		t.Errorf("the rounds have changed %d and %d answers", len(first.Changed), len(second.Changed))
	}
}

// TestUpdate_WithdrawnKey ensures that a key which a relay has withdrawn has no answer, even from a template, until the next round.
func TestUpdate_WithdrawnKey(t *testing.T) {
	s := newSite(t, largeDatabase(1), tables()["login and domain"])
	s.round(unlimited)
	keys := []string{"first.last0@d0.berlin", "zoe@d0.berlin", "zoe@new.example"}
	for _, key := range keys {
		s.stored[key] = copytable.WithdrawnValue
	}
	s.wantNoAnswer(keys...)
	s.round(unlimited)
	s.wantAnswers(keys...)
}

// TestUpdate_SecretsLeave ensures that one round removes all values that have turned out to be secret, however few keys it asks.
func TestUpdate_SecretsLeave(t *testing.T) {
	s := newSite(t, largeDatabase(1), tables()["behind a join"])
	s.round(unlimited)
	s.hasSecrets = true
	for _, budget := range []int{5, unlimited} {
		s.round(budget)
		for key, value := range s.stored {
			if copytable.Decode(value).Status == copytable.Found {
				t.Fatalf("the copy still has %s %s", key, value)
			}
		}
	}
	s.wantNoAnswer("first.last0@d0.berlin")
	s.wantAnswers("zoe@d0.berlin")
}

// TestUpdate_WitnessWithChangingRows ensures that a doubt stays if its witnesses cannot be tested, because their rows are changing.
func TestUpdate_WitnessWithChangingRows(t *testing.T) {
	honest := tables()["whole key"]
	s := newSite(t, database{"alias": {{"source": "ann@example.com", "target": "x"}}}, honest)
	s.table.find = func(db database, key, user, domain string) []string {
		return honest.find(db, key[:min(len(key), len("ann@example.com"))], user, domain)
	}
	s.round(unlimited)

	later := newSite(t, database{"alias": slices.Clone(s.db["alias"])}, honest)
	for _, witness := range strings.Fields(copytable.NewFromStrings(func(key string) string { return s.stored[key] }).Header().Witnesses) {
		later.db["alias"] = append(later.db["alias"], row{"source": witness, "target": "y"})
	}
	s.laterRows = later.read(later.query())
	if result := s.round(unlimited); !result.HasDoubt {
		t.Error("the doubt has ended")
	}
	s.wantNoAnswer("ann@example.community")
}

// TestUpdate_WithdrawnTemplate ensures that a withdrawn template stands for all its keys, although a more general one has an answer.
func TestUpdate_WithdrawnTemplate(t *testing.T) {
	s := newSite(t, largeDatabase(1), tables()["login and domain"])
	s.round(unlimited)
	s.stored[copytable.AnyUser+"@new.example"] = copytable.WithdrawnValue
	s.wantNoAnswer("zoe@new.example")
	s.wantAnswers("zoe@other.example")
}

// TestUpdate_LossOfSecrets ensures that the removal guard learns of a loss, even though the copy has no values.
func TestUpdate_LossOfSecrets(t *testing.T) {
	s := newSite(t, largeDatabase(1), tables()["behind a join"])
	s.hasSecrets = true
	s.round(unlimited)
	s.db["box"] = nil
	if result := s.round(unlimited); result.Found != 100 || result.Lost != 100 {
		t.Errorf("the copy loses %d of %d answers", result.Lost, result.Found)
	}
}

// TestUpdate_ControlCharacters ensures that a row is found by the key without its control characters if the server ignores those, and that
// the copy notices their removal if it does not.
func TestUpdate_ControlCharacters(t *testing.T) {
	exact := tables()["whole key"]
	db := database{"alias": {{"source": "ct\x01l@example.com", "target": "x"}, {"source": "del@example.com\x7f", "target": "y"}}}
	s := newSite(t, db, exact)
	s.table.find = func(db database, key, _, _ string) (values []string) {
		for _, alias := range db["alias"] {
			if strings.NewReplacer("\x01", "", "\x7f", "").Replace(alias["source"]) == key {
				values = append(values, alias["target"])
			}
		}
		return values
	}
	s.round(unlimited)
	s.wantAnswers("ctl@example.com", "del@example.com", "zoe@example.com")

	s = newSite(t, db, exact)
	s.round(unlimited)
	db["alias"][0]["source"] = "ctl@example.com"
	s.round(unlimited)
	s.wantAnswers("ctl@example.com", "del@example.com")
}

// TestUpdate_NewQueryIsUnfinished ensures that the copy for a new query does not count as finished just because its predecessor was.
func TestUpdate_NewQueryIsUnfinished(t *testing.T) {
	s := newSite(t, largeDatabase(1), tables()["behind a join"])
	s.round(unlimited)
	s.table = tables()["login and domain"]
	result := s.round(5)
	if result.IsFinished || result.ContinuesFinishedCopy || !result.ReplacesFinishedCopy {
		t.Errorf("finished: %v, continues: %v, replaces: %v", result.IsFinished, result.ContinuesFinishedCopy, result.ReplacesFinishedCopy)
	}
}

// TestUpdate_NewQueryFindsNothing ensures that the removal guard protects the previous copy from an empty database, unless the values have
// turned out to be secret.
func TestUpdate_NewQueryFindsNothing(t *testing.T) {
	for hasSecrets, wantLost := range map[bool]int{false: 100, true: 0} {
		s := newSite(t, largeDatabase(1), tables()["behind a join"])
		s.round(unlimited)
		s.db["box"] = nil
		s.table = tables()["login and domain"]
		s.hasSecrets = hasSecrets
		if result := s.round(unlimited); result.Lost != wantLost {
			t.Errorf("with secrets: %v, the copy loses %d answers, want %d", hasSecrets, result.Lost, wantLost)
		}
	}
}

// TestUpdate_OverlongKey ensures that no template answers for a key beyond the length up to which keys are asked.
func TestUpdate_OverlongKey(t *testing.T) {
	s := newSite(t, largeDatabase(1), tables()["behind a join"])
	s.round(unlimited)
	const domain = "@d0.berlin"
	longest := strings.Repeat("z", copytable.MaxKeyLen-len(domain)) + domain
	s.wantAnswers(longest)
	s.wantNoAnswer("z" + longest)
}
