package adopt

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/cost"
	"postraft/ops/internal/postfix/lagfilter"
	"postraft/ops/internal/postfix/stamp"
	"postraft/ops/internal/relay/adopted"
	"postraft/ops/tables"
)

// Options are the wishes of the operator.
type Options struct {
	Only    []string          // import only these parameters, tables or raft tables; empty means all
	Except  []string          // keep these parameters, tables or raft tables local
	Repair  bool              // migrate no table that an earlier run has not migrated
	Prefix  string            // prefix of the names of raft tables
	Names   map[string]string // names of raft tables, by maptype:mapname of the Postfix table
	Alias   bool              // use aliases, so that tables that are already proxied keep their names in main.cf
	Caches  bool              // also share the caches of Postfix daemons
	Replace bool              // replace raft tables that have other entries
	Keep    bool              // use raft tables that have other entries as they are, whatever their history
	NoNotes bool              // do not take the comment directly above an entry as its note

	Mirrors []api.MirrorState // those that the agent has

	// Mirrors need a change of postraft.cf, so only a Relay makes plans with new ones.
	Apply     bool   // Relay.Apply will carry out the plan; set by Relay.NewPlan
	MirrorDir string // directory for new mirrors; for Relay.NewPlan, empty means the default
	NoMirrors bool   // leave the tables that require a mirror as they are, and use proxy:raft: for all others
}

// A Plan says what happens to each table of a Postfix instance. Its methods must not be called concurrently.
type Plan struct {
	Settings *Settings
	Options  Options
	Tables   []*Table // ordered by parameter name; those that only master.cf uses are last

	byName       map[string]*Table
	actual       *Settings // as the files have them; Settings is the baseline, see baseline.go
	record       *adopted.Record
	repaired     []reversion // what the baseline has put back
	whyNoMirrors string      // only with Options.Apply

	// These are set only by NewLeave.
	leave       renames         // bring the former tables back
	aliases     []api.Alias     // those of the agent that Postfix uses
	keptMirrors map[string]bool // the mirrors that Postfix continues to use, by type:path
	agentErr    error           // why the agent is known to be unreachable
	last        lastState       // set by CompareFiles
}

// A State compares a Postfix table with the raft table of its name.
type State string

const (
	Unknown   State = ""        // Compare was not called
	Absent    State = "absent"  // there is no such raft table
	Equal     State = "equal"   // the raft table has the same entries
	Differs   State = "differs" // the raft table has other entries
	OtherType State = "other"   // the raft table is of another type
)

// A Table is a table that Postfix uses.
type Table struct {
	Name         dict.Name `json:"table"`
	Uses         []*Use    `json:"uses"`
	Raft         string    `json:"raft"`          // name of its raft table; empty if it stays as it is
	StaysBecause string    `json:"stays_because"` // why it stays as it is; empty if it becomes a raft table
	Help         string    `json:"help"`          // what the operator can do about that; may be empty
	Notes        []string  `json:"notes"`
	Mirror       string    `json:"mirror,omitempty"` // type:path of the mirror that some of its uses get
	Cache        bool      `json:"cache"`            // no entries are copied: Postfix writes them itself, or, after NewLeave, a server has them

	*Source                     // nil before Load, and if the content cannot be read
	State   State               `json:"state"`
	Counts  tables.ImportResult `json:"import"` // set by Compare to what an import would do, and by Import to what it has done
	Check   *Check              `json:"check"`  // set by Verify

	Conflict *Conflict `json:"conflict,omitempty"` // set by Compare if the raft table has other entries

	chosenByName bool // the operator chose it by name, not by its parameter
	aliases      bool // Export writes an alias file

	serves       string    // the raft table, if this table already is that or its mirror
	contents     *contents // set by CompareFiles to what its files get
	missingNotes int       // set by CompareFiles to the number of notes that the file lacks

	otherSource string // set by Compare if the raft table is synchronized with another definition; describes that source
}

// raftTable returns the raft table whose entries Postfix gets in place of the table, or "".
func (t *Table) raftTable() string {
	return cmp.Or(t.Raft, t.serves)
}

// isAliasTable reports whether local(8) looks up aliases in the table.
func (t *Table) isAliasTable() bool {
	return slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.isAliasTable })
}

func (t *Table) addNote(note string) {
	if !slices.Contains(t.Notes, note) {
		t.Notes = append(t.Notes, note)
	}
}

// Proxied reports whether all uses of the table, or some of them, have the prefix "proxy:".
func (t *Table) Proxied() (all, some bool) {
	all = len(t.Uses) > 0
	for _, u := range t.Uses {
		all = all && u.Proxied
		some = some || u.Proxied
	}
	return all, some
}

// A Use is one occurrence of a table in the configuration.
type Use struct {
	Place         *Place `json:"place"`
	Proxied       bool   `json:"proxied"`
	Inside        string `json:"inside,omitempty"`         // the pipemap or unionmap that contains it
	StaysBecause  string `json:"stays_because,omitempty"`  // why the table has to stay in this place; empty if it can be replaced
	MirrorBecause string `json:"mirror_because,omitempty"` // why some program reads a mirror here; empty if all use proxy:raft:

	// HasOwnList is true if each program that needs the mirror can get its own copy of the list, and the place itself proxy:raft:.
	HasOwnList bool `json:"-"`

	requiresMirror bool // some program cannot use proxy:raft: here
	isAliasTable   bool // alias_maps has it
	lookups        int  // per message; see cost.Lookups

	revised string // the new name of a table that was migrated earlier, or ""; see revise.go

	help         string          // see policy
	cache        bool            // see policy
	note         string          // see policy
	hasPasswords bool            // see policy
	noRegSub     bool            // see refusesSubstitution
	mention      *maincf.Mention // where the value has it; nil if only the expanded value does
}

// NewPlan finds the tables and decides which can become raft tables. It knows only the configuration, not the content of
// the tables.
func NewPlan(s *Settings, o Options) (*Plan, error) {
	p, err := newBaseline(s, o)
	if err != nil {
		return nil, err
	}
	if err := p.chooseTables(); err != nil {
		return nil, err
	}
	return p, nil
}

// findAllTables adds the tables of all places.
func (p *Plan) findAllTables() {
	referrers := p.Settings.referrers()
	for _, place := range p.Settings.places {
		if !approvalLists[place.Param] && !p.Settings.nameParts[place.Param] {
			p.findTables(place, referrers[place.Param])
		}
	}
}

// chooseTables finds the tables of the baseline, and names the raft tables of those that are migrated.
func (p *Plan) chooseTables() error {
	p.findAllTables()
	p.decide()
	isSet := func(u *Use) bool { return u.Place.raw != u.Place.standard }
	p.Tables = slices.DeleteFunc(p.Tables, func(t *Table) bool { // inline tables of Postfix's defaults would clutter the plan
		return t.StaysBecause == inConfiguration && !slices.ContainsFunc(t.Uses, isSet)
	})
	if err := p.nameRaftTables(); err != nil {
		return err
	}
	return p.applySelection()
}

// findTables adds the uses of tables in one place. referrers are the places whose values refer to it by $name.
func (p *Plan) findTables(place *Place, referrers []*Place) {
	expanded := maincf.Names(place.expanded)
	seen := map[string]bool{}
	for _, m := range p.Settings.mentions(place) {
		text, ok := p.Settings.expand(m.Text)
		if _, there := expanded[text]; !ok || !there {
			continue // handled below, if it is a table
		}
		seen[text] = true
		if m.Leaf {
			p.addUse(text, place, referrers, m)
		}
	}
	// Tables from a parameter to which this one refers are found there.
	for _, name := range maincf.References(place.raw) {
		if place.Service == "" && name == place.Param {
			continue
		}
		if param := p.Settings.params[name]; param != nil {
			for text := range maincf.Names(param.expanded) {
				seen[text] = true
			}
		}
	}
	// The other tables exist only in the expanded value.
	for _, text := range slices.Sorted(maps.Keys(expanded)) {
		if expanded[text] && !seen[text] {
			p.addUse(text, place, referrers, nil)
		}
	}
}

// addUse adds one use of a table. m is nil if the value contains the table only after expansion.
func (p *Plan) addUse(text string, place *Place, referrers []*Place, m *maincf.Mention) {
	name, err := dict.ParseName(text)
	if err != nil {
		return
	}
	t := p.byName[text]
	if t == nil {
		t = &Table{Name: name, Notes: []string{}}
		p.byName[text] = t
		p.Tables = append(p.Tables, t)
	}
	u := &Use{Place: place, mention: m}
	t.Uses = append(t.Uses, u)
	if m == nil {
		u.StaysBecause = "named by an expression with $ that postraft cannot analyze"
		u.help = "write the name of the table without the expression"
	} else if u.Proxied = m.Proxied; m.Compound != nil {
		u.Inside = m.Compound.Text
		if m.Compound.Proxied {
			u.StaysBecause = "inside a table that is proxied as a whole, which proxymap(8) assembles"
			u.help = "write proxy: before the tables inside, and not before " + u.Inside
		}
	}
	if place.Service != "" && strings.ContainsAny(withCommas(place.raw), " \t") {
		u.StaysBecause = "postconf cannot change a value with white space in master.cf"
		u.help = "put the value into a parameter of main.cf, and refer to that"
	}
	p.applyPolicies(u, name, referrers)
}

// readers returns the place of a use, and those of its referrers that get the table from it.
func (u *Use) readers(table dict.Name, referrers []*Place) []*Place {
	readers := []*Place{u.Place}
	for _, referrer := range referrers {
		// A condition may leave the reference out, as with $mydestination in the default of relay_domains.
		if u.Place.Service != "" || strings.Contains(referrer.expanded, table.String()) {
			readers = append(readers, referrer)
		}
	}
	return readers
}

// applyPolicies completes a use from the policies of its parameter, and of the parameters that refer to it.
func (p *Plan) applyPolicies(u *Use, name dict.Name, referrers []*Place) {
	isMirrorEnough := u.StaysBecause == ""
	isOwnListEnough := true
	for _, user := range u.readers(name, referrers) {
		policy := p.policyIn(cmp.Or(user.Service, u.Place.Service), user.Param)
		u.noRegSub = u.noRegSub || refusesSubstitution(user.Param)
		u.cache = u.cache || policy.cache
		u.hasPasswords = u.hasPasswords || policy.hasPasswords
		u.isAliasTable = u.isAliasTable || user.Param == "alias_maps"
		u.lookups = max(u.lookups, cost.Lookups(user.Param))
		u.note = cmp.Or(u.note, policy.note)
		if policy.staysBecause == "" {
			continue
		}
		isMirrorEnough = isMirrorEnough && policy.mirror
		isOwnListEnough = isOwnListEnough && canGetOwnList(user, u.Place)
		if u.StaysBecause != "" {
			continue
		}
		u.StaysBecause = policy.staysBecause
		u.help = policy.help
		if user != u.Place {
			u.StaysBecause = fmt.Sprintf("%s uses it: %s", user, policy.staysBecause)
		}
	}

	u.requiresMirror = u.StaysBecause != "" && isMirrorEnough
	u.HasOwnList = u.requiresMirror && isOwnListEnough
	switch {
	case u.requiresMirror && p.canMirror(name):
		u.MirrorBecause = u.StaysBecause
		u.StaysBecause = ""
	case u.requiresMirror && p.whyNoMirrors != "":
		u.help = "it needs a mirror, but " + p.whyNoMirrors
	}
}

// decide excludes the tables that cannot become raft tables, and adds notes to the others.
func (p *Plan) decide() {
	for _, t := range p.Tables {
		if p.excludeMirror(t) {
			continue
		}
		if name := t.Name.String(); stamp.Is(name) || name == stamp.Shield || lagfilter.IsFile(name) {
			t.exclude("postraft maintains it for a mirror", "")
			continue
		}
		if t.Name.Type == dict.RaftType {
			t.serves = t.Name.Map
		}
		stays, help := whyStays(t.Name)
		share := slices.IndexFunc(t.Uses, func(u *Use) bool { return u.StaysBecause == "" })
		switch {
		case stays != "" && (share < 0 || !isServerTable(t.Name)):
			t.exclude(stays, help)
			for _, u := range t.Uses {
				if u.requiresMirror && p.Options.Apply || u.HasOwnList && p.presentMirror(t.serves) != "" {
					continue // The programs that cannot use it have a mirror, or reviseMigrated says why not.
				}
				if t.Name.Type == dict.RaftType && u.StaysBecause != "" && u.mention != nil && u.Place.Service == "" {
					t.Notes = append(t.Notes, fmt.Sprintf("should not be in %s: %s; %s", u.Place, u.StaysBecause, cmp.Or(u.help, "use a file")))
				}
			}
		case share < 0:
			t.exclude(t.Uses[0].StaysBecause, t.Uses[0].help)
		default:
			t.Cache = slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.cache })
			if t.Cache && !p.Options.Caches {
				t.exclude(hostCache, "--caches shares it, starting empty")
			}
			for _, u := range t.Uses {
				if u.note != "" && t.StaysBecause == "" && !slices.Contains(t.Notes, u.note) {
					t.Notes = append(t.Notes, u.note)
				}
				if u.StaysBecause != "" {
					t.Notes = append(t.Notes, fmt.Sprintf("stays in %s: %s", u.Place, u.StaysBecause))
				}
			}
		}
	}
}

// exclude makes the table stay as it is.
func (t *Table) exclude(reason, help string) {
	t.Raft = ""
	t.Mirror = ""
	t.StaysBecause = reason
	t.Help = help
	for _, u := range t.Uses {
		u.MirrorBecause = ""
	}
}

// nameRaftTables gives a name to the raft table of each table that can have one.
func (p *Plan) nameRaftTables() error {
	var names []dict.Name
	for _, t := range p.Tables {
		if t.StaysBecause == "" {
			names = append(names, t.Name)
		}
	}
	raft := raftNames(names, p.Options.Prefix)
	taken := map[string]*Table{}
	for _, t := range p.Tables {
		if t.StaysBecause != "" {
			continue
		}
		t.Raft = cmp.Or(p.Options.Names[t.Name.String()], p.recordedName(t), raft[t.Name])
		if err := dict.CheckTableName(t.Raft); err != nil {
			return api.Errorf(api.Usage, "%s: %v", t.Name, err).Advise("give it another name with --name")
		}
		if other := taken[t.Raft]; other != nil {
			return api.Errorf(api.Usage, "%s and %s would both become %s", other.Name, t.Name,
				t.Raft).Advise("give one of them another name with --name")
		}
		taken[t.Raft] = t
	}
	for table := range p.Options.Names {
		isRepeated := p.Options.Apply && p.isMigrated(table)
		if t := p.byName[table]; (t == nil || t.Raft == "") && !isRepeated {
			return api.Errorf(api.Usage, "--name %s: no shareable table has this name", table)
		}
	}
	return nil
}

// Shared returns the tables that become raft tables.
func (p *Plan) Shared() []*Table {
	return slices.DeleteFunc(slices.Clone(p.Tables), func(t *Table) bool { return t.Raft == "" })
}
