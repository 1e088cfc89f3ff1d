package postfix

import (
	"cmp"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestAdopt_NeverWorse migrates random sites with files, as its namesake in package sources does with databases. ADOPT_SEED chooses other
// ones. The invariants are:
//
//  1. After the migration, each message arrives where it did before, as the same user.
//  2. What a list manager adds later arrives too.
//  3. A second instance that reads a migrated file is named, with a command that migrates it.
//  4. After the way back, the configurations are as they were, byte for byte, and the site's own tools still build its tables.
func TestAdopt_NeverWorse(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("ADOPT_SEED"), "1"), 10, 64)
	kit.Must(t, err)
	for number := range testkit.Size(2, 16) {
		layout := randomFileLayout(rand.New(rand.NewPCG(seed, uint64(number))), number)
		t.Run(fmt.Sprint(number), func(t *testing.T) {
			t.Parallel()
			t.Logf("seed %d: %+v", seed, layout)
			newFileSite(t, layout).migrateAndReturn()
		})
	}
}

// randomFileLayout returns a site that works with plain Postfix. The first two have the difficult settings between them.
func randomFileLayout(random *rand.Rand, number int) fileLayout {
	pick := func(choices ...string) string {
		if number < 2 {
			return choices[number]
		}
		return choices[random.IntN(len(choices))]
	}
	return fileLayout{
		database:         pick("lmdb", "hash"),
		virtualTransport: pick("deliver", "virtual"),
		routeTable:       pick("texthash", "", "regexp"),
		aliasBuilder:     pick("postmap", "postalias"),
		listFormat:       pick("text", "database"),
		listMode:         map[string]fs.FileMode{"private": 0o640, "public": 0o644}[pick("private", "public")],
		approvals:        pick("$local_recipient_maps $virtual_alias_maps", "\n  $local_recipient_maps\n  $transport_maps", ""),
		delimiter:        pick("+", ""),
	}
}

// migrateAndReturn checks the invariants of TestAdopt_NeverWorse.
func (r *relay) migrateAndReturn() {
	second := r.addSecondInstance()
	r.Start()
	second.Start()
	before := r.files() + second.files()
	known := r.knownMail()
	knownToSecond := map[string]string{"info@alias.test": "ann@box.test far@away.test by SMTP"}
	r.wantDeliveries(r.postfix, "before", known)
	r.wantDeliveries(second.postfix, "before", knownToSecond)

	r.apply("", "--yes --watch "+r.listTable(), 0, "adopt --apply --config-dir "+second.Config())
	r.wantDeliveries(r.postfix, "after the migration", known)
	r.generateLists("one", "two")
	r.Reload() // Otherwise trivial-rewrite(8) takes up to ten seconds to notice the new route, as without postraft.
	known["two@relay.test"] = "two@relay.test as " + pipeUser

	r.followWarning("still reads files that were migrated")
	r.Agent.Must("", "put", "virtual", "new@alias.test", "new@away.test")
	r.Agent.Must("", "put", "--wait-all", "aliases", "desk", localUser)
	known["desk@local.test"] = known["help@local.test"]
	knownToSecond["new@alias.test"] = "new@away.test by SMTP"
	r.wantDeliveries(r.postfix, "after the changes", known)
	r.wantDeliveries(second.postfix, "after the changes", knownToSecond)

	r.generateLists("one", "two", "three") // The way back must not lose what the agent has yet to import.
	known["three@relay.test"] = "three@relay.test as " + pipeUser
	r.apply("", "--leave --yes", 0)
	second.apply("", "--leave --yes", 0)
	if after := r.files() + second.files(); after != before {
		r.t.Errorf("after the way back, the configurations are\n%s\nwant\n%s", after, before)
	}
	r.shell(fmt.Sprintf("%s -c %s %s:%s", r.layout.aliasBuilder, r.Config(), r.layout.database, r.File("aliases")))
	r.wantDeliveries(r.postfix, "after the way back", known)
	r.wantDeliveries(second.postfix, "after the way back", knownToSecond)
}

// addSecondInstance returns an instance that reads the site's virtual aliases, and relays all mail.
func (r *relay) addSecondInstance() *relay {
	second := *r
	second.postfix = newPostfix(r.t, r.Agent.Path("run"), r.sink.port)
	second.Agent = r.Agent // The agent finds this instance through multi_instance_directories.
	second.master.Stock = true
	second.collectLog()
	for name, value := range second.settings {
		if strings.Contains(value, "proxy:raft:") {
			delete(second.settings, name)
		}
	}
	second.settings["in_flow_delay"] = "0"
	second.settings["virtual_alias_maps"] = r.layout.database + ":" + r.File("virtual")
	second.configure()
	r.settings["multi_instance_directories"] = second.Config()
	r.configure()
	return &second
}
