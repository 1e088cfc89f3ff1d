package maincf

import (
	"slices"
	"strings"
	"sync"
	"testing"
)

// smtpd is the start of an entry, up to its arguments.
const smtpd = "smtp inet n - y - - smtpd"

// masterCases are texts of master.cf, with what Postfix makes of them.
var masterCases = map[string]struct {
	text     string
	services []string // the eight columns of each
	options  []string // as "postconf -P" prints them
	faults   []int    // line numbers

	onlyDaemon bool // postconf(1) is more lenient or stricter than the daemons here, so it is not asked
}{
	"empty file": {},
	"every type of service": {
		text: "# name type\na inet n - y - 100 x\nb\tunix\t-\tn\tn\t1000?\t0\tx\r\nc unix-dgram n - n - 1 x\nd fifo n y - 60 1 x\ne pass y - - - - x",
		services: []string{
			"a inet n - y - 100 x", "b unix - n n 1000? 0 x", "c unix-dgram n - n - 1 x", "d fifo n y - 60 1 x", "e pass y - - - - x",
		},
	},
	"columns and options on further lines": {
		text:     "smtp inet n\n - y - - smtpd\n#  -o relayhost=a\n\n  -o biff=no\n\t-o\n myorigin=\n",
		services: []string{smtpd},
		options:  []string{"smtp/inet/biff = no", "smtp/inet/myorigin ="},
	},
	"options without a space": {
		text:     smtpd + " -v -obiff=yes -vo myorigin=a=b",
		services: []string{smtpd},
		options:  []string{"smtp/inet/biff = yes", "smtp/inet/myorigin = a=b"},
	},
	"options in braces": {
		text:     smtpd + " -o { myorigin = a,\n # comment\n inline:{ b=c } } -o {biff=no}",
		services: []string{smtpd},
		options:  []string{"smtp/inet/biff = no", "smtp/inet/myorigin = a, inline:{ b=c }"},
	},
	"the last option counts": {
		text:     smtpd + " -o biff=yes -o biff=no",
		services: []string{smtpd},
		options:  []string{"smtp/inet/biff = no"},
	},
	"a space in a value ends the options": {
		text:     smtpd + " -o myorigin=a, b -o biff=no",
		services: []string{smtpd},
		options:  []string{"smtp/inet/myorigin = a,"},
	},
	"two hyphens end the options": {
		text:     smtpd + " -- -o biff=no",
		services: []string{smtpd},
	},
	"the options of a piped command": {
		text:     "out unix - n n - - pipe -o biff=no user=mail argv=/bin/sendmail -oi -o myorigin=a",
		services: []string{"out unix - n n - - pipe"},
		options:  []string{"out/unix/biff = no"},
	},
	"the values of other options": {
		text:       smtpd + " -n name --run-dir /run/a -o biff=no",
		services:   []string{smtpd},
		options:    []string{"smtp/inet/biff = no"},
		onlyDaemon: true,
	},
	"an option without indentation": {
		text:     smtpd + "\n-o biff=no\n",
		services: []string{smtpd},
		faults:   []int{2},
	},
	"no command":              {text: "smtp inet n - y - -\n", faults: []int{1}},
	"an unknown type":         {text: "smtp tcp n - y - - smtpd\n", faults: []int{1}},
	"a word as a flag":        {text: "smtp inet n - yes - - smtpd\n", faults: []int{1}},
	"a wakeup with a unit":    {text: "qmgr unix n - n 5m 1 qmgr\n", faults: []int{1}},
	"a word as a limit":       {text: "qmgr unix n - n - one qmgr\n", faults: []int{1}},
	"a private inet service":  {text: "smtp inet - - y - - smtpd\n", faults: []int{1}, onlyDaemon: true},
	"a brace that stays open": {text: smtpd + " -o { biff = no\n", faults: []int{1}, onlyDaemon: true},
	"text after a brace":      {text: smtpd + " -o {biff=no}x\n", faults: []int{1}, onlyDaemon: true},
}

func columnsOf(master Master) []string {
	var lines []string
	for _, s := range master.Services {
		fields := []string{s.Name, s.Type, s.Private, s.Unprivileged, s.Chroot, s.Wakeup, s.ProcessLimit, s.Command}
		lines = append(lines, strings.Join(fields, " "))
	}
	return lines
}

// optionsInEffect returns the options that count, as "postconf -P" prints them.
func optionsInEffect(master Master) []string {
	var lines []string
	for _, service := range master.Services {
		for _, option := range service.Options {
			last, _ := service.Find(option.Name)
			lines = append(lines, strings.TrimSuffix(last.Service+"/"+last.Name+" = "+last.Value, " "))
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

func TestParseMaster(t *testing.T) {
	for name, test := range masterCases {
		master := ParseMaster("master.cf", test.text)
		if got := columnsOf(master); !slices.Equal(got, test.services) {
			t.Errorf("%s: services %q, want %q", name, got, test.services)
		}
		if got := optionsInEffect(master); !slices.Equal(got, test.options) {
			t.Errorf("%s: options %q, want %q", name, got, test.options)
		}
		if got := linesOf(master.Faults); !slices.Equal(got, test.faults) {
			t.Errorf("%s: faults in lines %v, want %v", name, got, test.faults)
		}
	}
}

// TestParseMaster_Postconf ensures that the expected results are those of postconf(1).
func TestParseMaster_Postconf(t *testing.T) {
	postconfDefaults(t)
	var runs sync.WaitGroup
	defer runs.Wait()
	for name, test := range masterCases {
		if test.onlyDaemon {
			continue
		}
		dir := configDir(t, "", test.text)
		runs.Go(func() {
			services, err := postconf(dir, "-M")
			if (err != nil) != (len(test.faults) > 0) {
				t.Errorf("%s: postconf returns the error %v, want faults in lines %v", name, err, test.faults)
			}
			if err != nil {
				return
			}
			if !slices.EqualFunc(services, test.services, strings.HasPrefix) {
				t.Errorf("%s: postconf lists the services %q, want %q", name, services, test.services)
			}
			options, err := postconf(dir, "-P")
			if err != nil || !slices.Equal(options, test.options) {
				t.Errorf("%s: postconf lists the options %q, %v; want %q", name, options, err, test.options)
			}
		})
	}
}

// TestParseMaster_Lookalike ensures that an error names a cause that an editor does not show.
func TestParseMaster_Lookalike(t *testing.T) {
	faults := ParseMaster("master.cf", "smtp\u00a0inet n - y - - smtpd -v\n").Faults
	if len(faults) != 1 || !strings.Contains(faults[0].Error(), "no-break space") {
		t.Errorf("got %q, want one error about the no-break space", faults)
	}
}

// TestMaster_Find ensures that the last of several entries counts, and that the type is part of the name.
func TestMaster_Find(t *testing.T) {
	master := ParseMaster("master.cf", smtpd+"\nsmtp inet n - y - 1 postscreen\nsmtp unix - n n - - pipe argv=a { b  c }\n")
	if service, _ := master.Find("smtp/inet"); service.Command != "postscreen" || service.Line != 2 {
		t.Errorf("smtp/inet is %+v", service)
	}
	if service, _ := master.Find("smtp/unix"); !slices.Equal(service.Arguments, []string{"argv=a", "b c"}) {
		t.Errorf("smtp/unix has the arguments %q", service.Arguments)
	}
	if _, exists := master.Find("smtp"); exists {
		t.Error("a service was found without its type")
	}
}

// TestParseMaster_Positions ensures that an editor can remove an option, or replace its argument, and leave the others as they are.
func TestParseMaster_Positions(t *testing.T) {
	const text = smtpd + " -o a=1 -ob=2\n  -vo c=3 -o { d = 4,\n 5 }\n"
	service, _ := ParseMaster("master.cf", text).Find("smtp/inet")
	for _, want := range []struct{ name, whole, argument string }{
		{name: "a", whole: "-o a=1", argument: "a=1"},
		{name: "b", whole: "-ob=2", argument: "b=2"},
		{name: "c", whole: "o c=3", argument: "c=3"},
		{name: "d", whole: "-o { d = 4,\n 5 }", argument: "{ d = 4,\n 5 }"},
	} {
		option, isSet := service.Find(want.name)
		if !isSet {
			t.Fatalf("the option %s is missing", want.name)
		}
		extent := option.Words.Extent()
		if got := text[extent.From:extent.To]; got != want.whole {
			t.Errorf("the option is %q, want %q", got, want.whole)
		}
		if got := text[option.Argument.From:option.Argument.To]; got != want.argument {
			t.Errorf("the argument is %q, want %q", got, want.argument)
		}
	}
}

// FuzzParseMaster ensures that any text can be parsed, and that an option is what stands at its position.
func FuzzParseMaster(f *testing.F) {
	for _, test := range masterCases {
		f.Add(test.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, service := range ParseMaster("master.cf", text).Services {
			for _, option := range service.Options {
				if got := strings.Join(option.ValueWords.In(text), " "); got != option.Value {
					t.Errorf("%q stands at the position of the value %q", got, option.Value)
				}
				if argument := text[option.Argument.From:option.Argument.To]; !strings.Contains(argument, option.Name) {
					t.Errorf("%q stands at the position of the option %s", argument, option.Name)
				}
			}
		}
	})
}

// TestParseMaster_InsertedOptions ensures that options count where "postconf -P" inserts them, which is before the value of another option.
func TestParseMaster_InsertedOptions(t *testing.T) {
	for _, arguments := range []string{
		"-n -o a=1 -o b=2 proxymap --standby",
		"-n -o a=1 proxymap -o b=2 operand -o c=3",
		"--run-dir -o a=1 {/my run} -n proxymap -o b=2",
	} {
		master := ParseMaster("master.cf", "proxymap unix - - n - 1 postraft_proxymap "+arguments)
		want := []string{"proxymap/unix/a = 1", "proxymap/unix/b = 2"}
		if got := optionsInEffect(master); !slices.Equal(got, want) {
			t.Errorf("%s: options %q, want %q", arguments, got, want)
		}
	}
}
