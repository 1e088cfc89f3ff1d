package postfix_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"postraft/dict/maincf"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix"
	"postraft/proxy/postcmd"
)

// A generator writes random configurations in all the layouts that Postfix accepts.
type generator struct {
	*rand.Rand
}

// names has the parameters that a generator assigns. A value refers only to later ones, so no reference forms a cycle.
var names = strings.Fields(`smtpd_sender_restrictions mailbox_command virtual_alias_maps relay_domains unused_maps staff relayhost
	pipe0_time_limit smtp1_destination_recipient_limit people_server_host postscreen_whitelist_interfaces first second third`)

func (g generator) pick(choices ...string) string {
	return choices[g.IntN(len(choices))]
}

// gap returns what can separate two words of a logical line.
func (g generator) gap() string {
	return g.pick(" ", " ", "  ", "\t", "\n ", "\n\t", " \r\n  ", "\n# a = comment\n ", "\n   #indented\n\n  ", "\n \n ")
}

// word returns a part of the value of names[index]. It has white space only between braces.
func (g generator) word(index int) string {
	other := g.pick(slices.Concat(names[index+1:], []string{"undefined", "mydomain", "config_directory"})...)
	return g.pick("a", "b,", "x=y", "#no-comment", "caf\u00e9\u00a0", "$$", "hash:/etc/table", "ldap:people",
		"inline:{a=b,"+g.gap()+"{c = d}}",
		"$"+other, "${"+other+"}x", "$("+other+")", "${"+other+"?set}", "${"+other+":empty}", "${"+other+"?{1}:{2}}",
		"${{$"+other+"}"+g.gap()+"== {a} ? {same} : {different}}")
}

// value returns up to three words for names[index].
func (g generator) value(index int) string {
	var value strings.Builder
	for range g.IntN(4) {
		value.WriteString(g.pick(" ", g.gap()+"w") + g.word(index)) // "w" keeps a line from starting with "#".
	}
	return value.String()
}

func (g generator) mainCF() string {
	var text strings.Builder
	text.WriteString(g.pick("", "", "  ignored = orphan\n\tstill ignored\n", "# comment\n\n"))
	text.WriteString(g.pick("", "compatibility_level = 2\n", "compatibility_level=3.6\n"))
	text.WriteString(g.pick("", "myhostname = mx.example.com\n", "myhostname = short\n", "mydomain = example.org\n"))
	text.WriteString(g.pick("", "mynetworks_style = class\n", "inet_interfaces = loopback-only\n", "inet_protocols = ipv4\n"))
	text.WriteString(g.pick("", "smtpd_restriction_classes = staff\n"))
	for range 12 {
		index := g.IntN(len(names))
		text.WriteString(names[index] + g.pick("", g.gap()) + "=" + g.value(index) + g.pick("\n", "\r\n", " \n\n", "\n#\n"))
	}
	return strings.TrimSuffix(text.String(), g.pick("", "\n"))
}

func (g generator) masterCF() string {
	var text strings.Builder
	for i := range 3 {
		command := g.pick("smtp", "pipe", "smtpd", "spawn")
		fields := []string{fmt.Sprint(command, i), g.pick("unix", "pass", "fifo"), g.pick("-", "y", "n"), g.pick("-", "n"), g.pick("-", "y"),
			g.pick("-", "60", "1000?"), g.pick("-", "0", "20"), command}
		for range g.IntN(3) {
			fields = append(fields, g.option()...)
		}
		if g.IntN(3) == 0 {
			fields = append(fields, "argv=/usr/bin/sendmail", "-oi", "-o", "relayhost=operand", "{ two words }")
		}
		text.WriteString(fields[0])
		for _, field := range fields[1:] {
			text.WriteString(g.gap() + field)
		}
		text.WriteString("\n")
	}
	return text.String()
}

// option returns the arguments of an option of a daemon.
func (g generator) option() []string {
	index := slices.Index(names, g.pick("smtpd_sender_restrictions", "virtual_alias_maps", "relayhost"))
	name := names[index]
	forms := [][]string{
		{"-v"},
		{"-o", name + "="},
		{"-o", name + "=" + g.word(index)},
		{"-ovirtual_alias_maps=$first"}, // Unlike a daemon, postconf splits this form at any further "o".
		{"-vo", name + "=" + g.word(index)},
		{"-o", "{" + g.pick("", g.gap()) + name + g.pick("", " ") + "=" + g.value(index) + g.pick("", " ") + "}"},
	}
	return forms[g.IntN(len(forms))]
}

// TestSnapshot_Random ensures that postconf(1) and a snapshot find the same services, options and parameters in random files.
func TestSnapshot_Random(t *testing.T) {
	t.Parallel()
	installed := requireRelease(t)
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			g := generator{Rand: rand.New(rand.NewPCG(seed, 0))}
			files := postfix.Files{MainCF: g.mainCF(), MasterCF: g.masterCF()}
			files.Dir = hosttest.PostfixConfig(t, files.MainCF, files.MasterCF)
			snapshot := newSnapshot(t, files, installed)

			compareServices(t, snapshot)
			compareWithPostconf(t, snapshot)
			if t.Failed() {
				t.Logf("main.cf:\n%s\nmaster.cf:\n%s", files.MainCF, files.MasterCF)
			}
		})
	}
}

// compareServices compares the columns and the unexpanded options of all services.
func compareServices(t *testing.T, snapshot *postfix.Snapshot) {
	t.Helper()
	columns := map[string]string{}
	options := map[string]string{}
	for _, s := range snapshot.Master.Services {
		for column, value := range map[string]string{"service": s.Name, "type": s.Type, "private": s.Private, "unprivileged": s.Unprivileged,
			"chroot": s.Chroot, "wakeup": s.Wakeup, "process_limit": s.ProcessLimit, "command": s.Command} {
			columns[s.String()+"/"+column] = value
		}
		for _, option := range s.Options {
			options[s.String()+"/"+option.Name] = option.Value
		}
	}
	wantColumns := postconf(t, snapshot.Dir, "-F")
	for name, value := range wantColumns {
		wantColumns[name], _, _ = strings.Cut(value, " ") // The command is followed by its arguments.
	}
	compareParameters(t, "master.cf", columns, wantColumns)
	compareParameters(t, "master.cf", options, postconf(t, snapshot.Dir, "-P"))
}

// TestSnapshot_RandomDamage ensures that a snapshot has a fault exactly if postconf(1) refuses a file that has lost some characters.
func TestSnapshot_RandomDamage(t *testing.T) {
	t.Parallel()
	installed := requireRelease(t)
	var running sync.WaitGroup
	defer running.Wait()
	for seed := range uint64(24) {
		g := generator{Rand: rand.New(rand.NewPCG(seed, 1))}
		files := postfix.Files{MainCF: "relayhost = a\n  b\nbiff=no\n", MasterCF: "smtp unix - - n\n 60? 5 smtp\n -v\n"}
		damaged := []*string{&files.MainCF, &files.MasterCF}[seed%2]
		from := g.IntN(len(*damaged) - 2)
		*damaged = (*damaged)[:from] + (*damaged)[from+1+g.IntN(2):]
		files.Dir = hosttest.PostfixConfig(t, files.MainCF, files.MasterCF)

		snapshot, err := postfix.NewSnapshot(files, installed)
		isFaulty := err != nil || len(snapshot.Master.Faults) > 0
		if _, isLocated := errors.AsType[*maincf.Error](err); err != nil && !isLocated {
			t.Errorf("%q: the error has no line: %v", *damaged, err)
		}
		// postconf sleeps for a second after an error, so all run at once.
		running.Go(func() {
			if _, refusal := postcmd.Postconf(t.Context(), files.Dir, "-x"); isFaulty != (refusal != nil) {
				t.Errorf("%q: faulty is %t, but postconf says %v", *damaged, isFaulty, refusal)
			}
		})
	}
}
