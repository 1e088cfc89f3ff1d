package dict

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// recipientLists have the addresses that Postfix finds in them.
var recipientLists = map[string][]string{
	"a@x.test,b@x.test c@x.test;d":            {"a@x.test", "b@x.test", "c@x.test", "d"},
	"a@x.test # the boss":                     {"a@x.test", "#", "the", "boss"},
	`a (one (nested\)) comment) @ x . test`:   {"a@x.test"},
	"a (one, two) b":                          {"a", "b"},
	`"Lee, Ann" <a@x.test>, Dr. B <b@x.test>`: {"a@x.test", "b@x.test"},
	"a@x.test <b@x.test> c <d e@x.test>":      {"b@x.test", "de@x.test"},
	"z, team: a, B <b>; c":                    {"z", "a", "b", "c"},
	"one: a; two: b;":                         {"b"},
	"smtp:host, to: Ann <a>":                  {"smtp:host", "to", "a"},
	`"a b"@x.test, x@[10.0.0.5], \root`:       {"a b@x.test", "x@[10.0.0.5]", "root"},
	`:include:/etc/staff, "|log -x", /f`:      {":include:/etc/staff", "|log -x", "/f"},
	"|/bin/cat -u, root":                      {"|/bin/cat", "-u", "root"},
	"\"a\tb\"@x.test":                         {"a b@x.test"},
	"a, b> c":                                 {"a,b", "c"},
	"<a, b":                                   {"<a", "b"},
	`"open, b`:                                {"open, b"},
	" , (nobody) <>":                          nil,
}

func TestParseRecipients(t *testing.T) {
	for list, want := range recipientLists {
		got := RecipientAddresses(list)
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", list, got, want)
		}
	}
}

// TestParseRecipients_Text ensures that the members as they are written make a list with the same addresses.
func TestParseRecipients_Text(t *testing.T) {
	var texts []string
	for _, r := range ParseRecipients(`(first) a (one) b, team: "C, D" <c> (two);`) {
		texts = append(texts, r.Text)
	}
	if want := []string{"(first) a (one)", "b", `"C, D" <c> (two)`}; !slices.Equal(texts, want) {
		t.Errorf("got %q, want %q", texts, want)
	}

	for _, list := range randomLists() {
		texts = nil
		for _, r := range ParseRecipients(list) {
			texts = append(texts, r.Text)
		}
		joined := strings.Join(texts, ", ")
		if !slices.Equal(RecipientAddresses(joined), RecipientAddresses(list)) {
			t.Errorf("%q has other addresses than %q", joined, list)
		}
	}
}

// randomLists returns texts of all kinds of tokens, most of them malformed.
func randomLists() []string {
	parts := append(strings.Split(`()<>@,;:\".[]|%!`, ""), " ", " ", "a", "b ", "c@x", `"d e"`, "(f)", "<g>", ", ")
	random := rand.New(rand.NewPCG(1, 2))
	lists := make([]string, 3000)
	for i := range lists {
		for range 1 + random.IntN(10) {
			lists[i] += parts[random.IntN(len(parts))]
		}
	}
	return lists
}

// TestParseRecipients_Sendmail compares the addresses with those that sendmail(1) finds in its arguments. It has the same
// parser as the daemons that expand aliases.
func TestParseRecipients_Sendmail(t *testing.T) {
	t.Parallel()
	lists := randomLists()
	for list := range recipientLists {
		lists = append(lists, list)
	}

	const marker = "end-of-list"
	var arguments []string
	for _, list := range lists {
		arguments = append(arguments, list, marker)
	}
	queued := queueRecipients(t, arguments)

	for _, list := range lists {
		end := slices.Index(queued, marker)
		if end < 0 {
			t.Fatalf("the queue file ends before %q", list)
		}
		// sendmail makes up an empty address for a list without any.
		want := strings.Join(queued[:end], "\n")
		got := strings.Join(RecipientAddresses(list), "\n")
		if got != want {
			t.Errorf("%q: got %q, Postfix has %q", list, got, want)
		}
		queued = queued[end+1:]
	}
}

// queueRecipients submits a message to a Postfix instance that does not run, and returns the recipients in its queue file.
func queueRecipients(t *testing.T, arguments []string) []string {
	t.Helper()
	p := newPostmap(t)
	if os.Geteuid() != 0 {
		t.Skip("not compared with the genuine sendmail: only root may submit mail to a private instance")
	}
	maildrop := filepath.Join(p.dir, "maildrop")
	if err := os.Mkdir(maildrop, 0o700); err != nil {
		t.Fatal(err)
	}
	p.write(t, "main.cf", "compatibility_level = 3.6\nmyhostname = mx.test\nqueue_directory = "+p.dir+"\n")

	sendmail := filepath.Join(filepath.Dir(p.path), "sendmail")
	out, err := exec.Command(sendmail, append([]string{"-C", p.dir, "--"}, arguments...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("sendmail: %v: %s", err, out)
	}
	files, err := os.ReadDir(maildrop)
	if err != nil || len(files) != 1 {
		t.Fatalf("the queue has %d files: %v", len(files), err)
	}
	out, err = exec.Command("postcat", "-c", p.dir, "-e", filepath.Join(maildrop, files[0].Name())).Output()
	if err != nil {
		t.Fatalf("postcat: %v", err)
	}

	var recipients []string
	for line := range strings.Lines(string(out)) {
		recipient, ok := strings.CutPrefix(line, "recipient: ")
		if ok {
			recipients = append(recipients, strings.TrimSuffix(recipient, "\n"))
		}
	}
	return recipients
}
