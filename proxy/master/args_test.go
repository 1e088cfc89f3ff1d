package master

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

// TestParseArgs ensures that every form in which master and operators write options is read as a C daemon
// reads it.
func TestParseArgs(t *testing.T) {
	base := func(change func(*Options)) Options {
		o := Options{Program: "postraft-proxymap", Name: "postraft-proxymap", Sockets: 1, LongOptions: map[string]string{}}
		change(&o)
		return o
	}
	tests := []struct {
		args string // words are divided by |
		want Options
	}{
		{"-n|proxymap|-t|unix|-u", base(func(o *Options) { o.Name, o.Unprivileged = "proxymap", true })},
		{"-l|-n|proxywrite|-t|unix|-u", base(func(o *Options) { o.Name, o.Unprivileged = "proxywrite", true })},
		{"-n|127.0.0.1:2525|-t|inet|-u|-o|stress=", base(func(o *Options) {
			o.Name, o.Unprivileged, o.Parameters = "127.0.0.1:2525", true, []Parameter{{"stress", ""}}
		})},
		{"-lucz|-ofoo=bar|-o|a = b c", base(func(o *Options) {
			o.Unprivileged, o.Chroot, o.Parameters = true, true, []Parameter{{"foo", "bar"}, {"a", "b c"}}
		})},
		{"-vvuv|-d|-D|-V", base(func(o *Options) { o.Unprivileged, o.Verbose = true, true })},
		{"-n|a|-t|unix|-nb|-i|30|-m7|-s2", base(func(o *Options) { o.Name, o.Sockets = "b", 2 })},
		{"-t|unix|--run-dir|/run/x|-o|a=b,c=d", base(func(o *Options) {
			o.LongOptions["run-dir"], o.Parameters = "/run/x", []Parameter{{"a", "b,c=d"}}
		})},
		// "postconf -P" writes the next two forms.
		{"-n|-o|a=1|-o|a=2|proxymap|-oa=3", base(func(o *Options) {
			o.Name = "proxymap"
			o.Parameters = []Parameter{{"a", "1"}, {"a", "2"}, {"a", "3"}}
		})},
		{"--run-dir|-o|a=1|/run/x", base(func(o *Options) {
			o.LongOptions["run-dir"] = "/run/x"
			o.Parameters = []Parameter{{"a", "1"}}
		})},
		{"--run-dir=/run/y|--", base(func(o *Options) { o.LongOptions["run-dir"] = "/run/y" })},
	}
	for _, tt := range tests {
		got, err := ParseArgs(append([]string{"postraft-proxymap"}, strings.Split(tt.args, "|")...), "run-dir")
		if err != nil {
			t.Errorf("%s: %v", tt.args, err)
			continue
		}
		if !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s:\n got %+v\nwant %+v", tt.args, got, tt.want)
		}
	}
	for _, bad := range []string{
		"-x", "-n", "-o|novalue", "-o|=x", "-o|a b=c", "-i|soon", "-m|-1", "-s|0", "-s|100000",
		"-t|pass", "-t|tcp", "--run-dir", "--other|x", "-ui", "word", "-S", "-n|-o|a=1", "--standby|-o|a=1|word",
	} {
		if got, err := ParseArgs(append([]string{"p"}, strings.Split(bad, "|")...), "run-dir"); err == nil {
			t.Errorf("%s: accepted as %+v", bad, got)
		}
	}
	if _, err := ParseArgs(nil); err == nil {
		t.Error("no argv: accepted")
	}
}

// TestOptions_Parameter ensures that the last -o of a name counts, and that the process is named in logs
// by the last component of the command.
func TestOptions_Parameter(t *testing.T) {
	o, err := ParseArgs([]string{"../../local/sbin/postraft-proxymap", "-o", "a=1", "-o", "a=2"})
	if err != nil {
		t.Fatal(err)
	}
	if v, ok := o.Parameter("a"); v != "2" || !ok {
		t.Errorf("a = %q, %v", v, ok)
	}
	if _, ok := o.Parameter("b"); ok {
		t.Error("b is set")
	}
	if o.Process() != "postraft-proxymap" || o.Name != "postraft-proxymap" {
		t.Errorf("process %q, name %q", o.Process(), o.Name)
	}
}

func FuzzParseArgs(f *testing.F) {
	f.Add("-n|proxymap|-t|unix|-u|-o|a=b|--run-dir|x")
	f.Add("-lucz|-ofoo=bar")
	f.Fuzz(func(t *testing.T, words string) {
		argv := append([]string{"p"}, strings.Split(words, "|")...)
		o, err := ParseArgs(argv, "run-dir")
		if err == nil && (o.Sockets < 1 || o.Sockets > maxSockets) {
			t.Errorf("%q: out of bounds: %+v", words, o)
		}
	})
}

// TestReadEnvironment ensures that GENERATION is read as octal.
func TestReadEnvironment(t *testing.T) {
	vars := map[string]string{"GENERATION": "31", "MAIL_CONFIG": "/c", "POSTLOG_SERVICE": "/p", "POSTLOG_HOSTNAME": "h.x"}
	got, err := ReadEnvironment(func(name string) string { return vars[name] })
	want := Environment{ConfigDir: "/c", LogTag: "postfix", PostlogPath: "/p", PostlogHost: "h.x", Generation: 25, Managed: true}
	if err != nil || got != want {
		t.Errorf("got %+v, %v", got, err)
	}
	for _, bad := range []string{"9", "-1", "x", "77777777777777"} {
		vars["GENERATION"] = bad
		if got, err := ReadEnvironment(func(name string) string { return vars[name] }); err == nil {
			t.Errorf("GENERATION=%s: %s", bad, fmt.Sprint(got.Generation))
		}
	}
	if got, err := ReadEnvironment(func(string) string { return "" }); err != nil || got.Managed || got.ConfigDir != "/etc/postfix" {
		t.Errorf("empty environment: %+v, %v", got, err)
	}
}
