package routing

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/route"
)

// The people of corp.test, who are the same in every layout. The mailbox of "leaver" has been deleted.
const (
	mailboxes = "ann@corp.test ann/\nbob@corp.test bob/\n"
	aliases   = "info@corp.test ann@corp.test\n" +
		"team@corp.test info@corp.test, bob@corp.test, partner@far.test\n" +
		"old@corp.test leaver@corp.test\n" +
		"postmaster@corp.test root@localhost\n"
)

// TestRoute_Layouts ensures that route gives a definite and right answer to every ordinary question, on configurations
// that are built like those of well-known mail distributions.
func TestRoute_Layouts(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	l := newLab(t)
	for filter, returnPort := range map[int]int{10023: 10025, 10024: 10025, 10026: 10025, 10032: 10025} {
		l.network.serveFilter(filter, returnPort)
	}
	l.raftTable("domains", "hash", "corp.test x\n")
	l.raftTable("mailboxes", "hash", mailboxes)
	l.raftTable("aliases", "hash", aliases)
	l.raftTable("logins", "hash", "ann@corp.test ann@corp.test\nbob@corp.test bob@corp.test\n")
	l.raftTable("senders", "hash", "spam.test REJECT no thanks\n")
	l.raftTable("networks", "cidr", "203.0.113.9 reject\n")
	l.write("domains", "corp.test\n")
	l.write("mailboxes", mailboxes)
	l.write("virtual", aliases)
	l.compile("postalias", "hash", "aliases", "root: ann@corp.test, /dev/null\n")

	layouts, err := filepath.Glob("testdata/layouts/*")
	if err != nil || len(layouts) < 5 {
		t.Fatalf("layouts: %q, %v", layouts, err)
	}
	for _, dir := range layouts {
		mainCF, err := os.ReadFile(filepath.Join(dir, "main.cf"))
		kit.Must(t, err)
		masterCF, err := os.ReadFile(filepath.Join(dir, "master.cf"))
		kit.Must(t, err)
		l.reset()
		l.configure(string(mainCF), string(masterCF))
		l.startPostfix()

		askOrdinaryQuestions(l, filepath.Base(dir), string(masterCF))
		if t.Failed() {
			l.dump()
			t.Fatalf("layout %s", dir)
		}
	}
}

// askOrdinaryQuestions compares the answers for the layout that is running.
func askOrdinaryQuestions(l *lab, name, masterCF string) {
	seen := make(map[string]int)
	c := newComparison(l, seen)
	questions := append(inboundQuestions(), outboundQuestions(masterCF)...)
	right := 0
	for _, q := range questions {
		if c.ask(q) {
			right++
		}
	}

	// Where Postfix refuses these clients, the conditions must name the check. postscreen(8) makes each wait a second.
	for _, client := range testkit.Size(nil, []string{blocklistClient, greylistedClient, namelessClient}) {
		c.ask(newQuestion("ann@corp.test", "sam@sender.test", client))
	}
	c.finish()

	l.t.Logf("%s: %d of %d ordinary answers are definite and right; %v", name, right, len(questions), seen)
	if right != len(questions) || seen["problems"] > 0 || seen["accepted"] < len(questions)/2 {
		l.t.Errorf("%s: want all answers right, most messages accepted, and no problem", name)
	}
}

func newQuestion(to, from, client string) question {
	return question{
		Mail: route.Mail{
			To:     to,
			From:   from,
			Client: client,
			Helo:   "client.sender.test",
		},
		port: "25",
	}
}

// inboundQuestions returns what a help desk is asked about mail from outside.
func inboundQuestions() []question {
	var questions []question
	for _, user := range strings.Fields("ann Bob+lists info team old postmaster typo") {
		questions = append(questions, newQuestion(user+"@corp.test", "sam@sender.test", outsideClient))
	}
	return append(questions,
		newQuestion("cy@backup.test", "sam@sender.test", outsideClient),
		newQuestion("root@mx.local.test", "sam@sender.test", outsideClient),
		newQuestion("x@far.test", "sam@sender.test", outsideClient),
		newQuestion("ann@corp.test", "<>", outsideClient),
		newQuestion("ann@corp.test", "offer@spam.test", outsideClient),
		newQuestion("ann@corp.test", "nobody@corp.test", outsideClient),
		newQuestion("x@far.test", "ann@corp.test", insideClient),
		newQuestion("team@corp.test", "ann@corp.test", localClient),
	)
}

// outboundQuestions returns the questions about the users' own mail.
func outboundQuestions(masterCF string) []question {
	var questions []question
	add := func(to, from, login string) {
		q := newQuestion(to, from, outsideClient)
		if strings.Contains(masterCF, "\nsubmission inet") {
			q.Service, q.port = "submission", "587"
			q.Login = login
			q.useTLS = true
		} else {
			q.Service, q.port = "26", "26"
			q.Client = insideClient
		}
		questions = append(questions, q)
	}
	add("x@far.test", "ann@corp.test", "ann@corp.test")
	add("x@far.test", "bob@corp.test", "bob@corp.test")
	add("team@corp.test", "bob@corp.test", "bob@corp.test")
	add("typo@corp.test", "ann@corp.test", "ann@corp.test")
	add("x@far.test", "ann@corp.test", "bob@corp.test")
	add("x@far.test", "ann@corp.test", "")
	return questions
}
