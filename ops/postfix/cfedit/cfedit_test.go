package cfedit_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/ops/postfix/cfedit"
	"postraft/proxy/postcmd"
)

// A typist lays out configuration files in all the ways that Postfix accepts.
type typist struct {
	*rand.Rand
}

func newTypist(seed uint64) typist {
	return typist{Rand: rand.New(rand.NewPCG(seed, 0))}
}

func (ty typist) pick(choices ...string) string {
	return choices[ty.IntN(len(choices))]
}

// file returns a file with these logical lines. A blank stands for any white space, and "~" for optional white space.
func (ty typist) file(lines ...string) string {
	var text strings.Builder
	for _, line := range lines {
		text.WriteString(ty.pick("", "", "\n", "# relay_domains = hash:/decoy\n", "  # indented\n"))
		for _, r := range line {
			switch {
			case r == '~' && ty.IntN(2) == 0:
			case r == '~' || r == ' ':
				text.WriteString(ty.pick(" ", " ", "\t", "   ", "\n  ", " \n\t", "\n  # -o x={hash:/decoy\n  ", "\n\n#\n "))
			default:
				text.WriteRune(r)
			}
		}
		text.WriteString(ty.pick("\n", "\n", " \n"))
	}
	unterminated := strings.TrimSuffix(text.String(), "\n")
	return strings.ReplaceAll(unterminated+ty.pick("", "\n", "\n# the end", "\n\n"), "\n", ty.pick("\n", "\r\n"))
}

func (ty typist) shuffled(lines ...string) []string {
	ty.Shuffle(len(lines), func(i, j int) { lines[i], lines[j] = lines[j], lines[i] })
	return lines
}

// files returns a main.cf and a master.cf. They name hash:/old only in the values that are in effect.
func (ty typist) files() (mainCF, masterCF string) {
	parameters := ty.shuffled(
		"relay_domains~=~a.test,~hash:/old b.test pipemap:{~hash:/old,~static:x~}",
		"proxy_read_maps~="+ty.pick("", "~a", "~a,~b,"),
		"myhostname~=~mx.test")
	services := ty.shuffled(
		"smtp inet n - n - - smtpd -o relay_domains=hash:/decoy "+
			ty.pick("-o~relay_domains=a.test,hash:/old,", "-o {~relay_domains~=~a.test hash:/old~}")+ty.pick("", " -v"),
		"virtual unix - n n - - virtual"+ty.pick("", " -v", " -o biff=no", " user=a argv=/bin/a -oi"),
		"proxymap unix - - n - - proxymap"+ty.pick("", " -v", " -o {~biff~=~no~}"))
	return ty.file(append([]string{"relay_domains~=~hash:/decoy"}, parameters...)...), ty.file(services...)
}

func rename(main *cfedit.Main, master *cfedit.Master, from, to string) {
	value, _ := main.Value("relay_domains")
	main.Set("relay_domains", strings.ReplaceAll(value, from, to))
	value, _ = master.Override("smtp/inet", "relay_domains")
	master.SetOverride("smtp/inet", "relay_domains", strings.ReplaceAll(value, from, to))
}

// migrate makes each kind of edit, and returns the function that makes the opposite ones.
func migrate(main *cfedit.Main, master *cfedit.Master) (back func()) {
	approved, _ := main.Value("proxy_read_maps")
	stock := master.Command("proxymap/unix")
	rename(main, master, "hash:/old", "proxy:raft:new")
	main.Set("proxy_read_maps", approved+" proxy:raft:new")
	main.Set("fast_flush_domains", "hash:/mirror")
	master.SetOverride("virtual/unix", "virtual_mailbox_maps", "hash:/mirror static:x")
	master.CopyService("proxymap/unix", "stock")
	master.SetCommand("stock/unix", slices.Concat(stock, []string{"-n", "proxymap"}))
	master.SetService(strings.Fields("proxymap unix - - n - 1 front -v"))
	master.SetService(strings.Fields("proxywrite unix - - n - 1 front"))

	return func() {
		rename(main, master, "proxy:raft:new", "hash:/old")
		main.Set("proxy_read_maps", approved)
		main.Unset("fast_flush_domains")
		master.UnsetOverride("virtual/unix", "virtual_mailbox_maps")
		master.CopyService("stock/unix", "proxymap")
		master.SetCommand("proxymap/unix", stock)
		master.RemoveService("stock/unix")
		master.RemoveService("proxywrite/unix")
	}
}

func wantText(t *testing.T, what string, got []byte, want string) {
	t.Helper()
	if string(got) != want {
		t.Fatalf("%s:\n got %q\nwant %q", what, got, want)
	}
}

// TestEdit_OnlyNames ensures that replacing a table changes no other byte.
func TestEdit_OnlyNames(t *testing.T) {
	for seed := range uint64(500) {
		mainCF, masterCF := newTypist(seed).files()
		main, master := cfedit.ParseMain([]byte(mainCF)), cfedit.ParseMaster([]byte(masterCF))
		rename(main, master, "hash:/old", "proxy:raft:new")
		want := strings.ReplaceAll(mainCF+masterCF, "hash:/old", "proxy:raft:new")
		wantText(t, fmt.Sprint("seed ", seed), append(main.Bytes(), master.Bytes()...), want)
	}
}

// TestEdit_ThereAndBack ensures that new lines end like the others, and that the opposite edits restore every byte.
func TestEdit_ThereAndBack(t *testing.T) {
	for seed := range uint64(1000) {
		mainCF, masterCF := newTypist(seed).files()
		main, master := cfedit.ParseMain([]byte(mainCF)), cfedit.ParseMaster([]byte(masterCF))
		back := migrate(main, master)
		for _, text := range []string{string(main.Bytes()), string(master.Bytes())} {
			if strings.Contains(text, "\r") && strings.Count(text, "\r\n") != strings.Count(text, "\n") {
				t.Fatalf("seed %d: mixed line endings in %q", seed, text)
			}
		}
		back()
		wantText(t, fmt.Sprint("seed ", seed), append(main.Bytes(), master.Bytes()...), mainCF+masterCF)
	}
}

// askPostconf returns the parameters, the overrides and the columns of the services. Lists are separated by commas.
func askPostconf(t *testing.T, main *cfedit.Main, master *cfedit.Master) map[string]string {
	t.Helper()
	dir := t.TempDir()
	past := time.Now().Add(-time.Hour)
	for name, text := range map[string][]byte{"main.cf": main.Bytes(), "master.cf": master.Bytes()} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(filepath.Join(dir, name), past, past); err != nil {
			t.Fatal(err)
		}
	}
	all := map[string]string{}
	for _, option := range []string{"-n", "-P", "-F"} {
		values, err := postcmd.Postconf(t.Context(), dir, option)
		if err != nil {
			t.Fatalf("%v in\n%s\n%s", err, main.Bytes(), master.Bytes())
		}
		for name, value := range values {
			all[name] = strings.Join(dict.Words(value), ",")
		}
	}
	delete(all, "config_directory")
	return all
}

// TestEdit_AsPostconf ensures that Postfix reads the edited files as intended.
func TestEdit_AsPostconf(t *testing.T) {
	if _, err := os.Stat(postcmd.PostfixCommand("postconf")); err != nil {
		t.Skip("needs Postfix")
	}
	for seed := range uint64(15) {
		mainCF, masterCF := newTypist(seed).files()
		masterCF = strings.ReplaceAll(masterCF, "-orelay", "-o relay") // Unlike the daemons, postconf splits this form at each "o".
		main, master := cfedit.ParseMain([]byte(mainCF)), cfedit.ParseMaster([]byte(masterCF))
		want := askPostconf(t, main, master)
		maps.Copy(want, map[string]string{
			"proxy_read_maps":                   strings.TrimPrefix(want["proxy_read_maps"]+",proxy:raft:new", ","),
			"fast_flush_domains":                "hash:/mirror",
			"virtual/unix/virtual_mailbox_maps": "hash:/mirror,static:x",
			"stock/unix/command":                want["proxymap/unix/command"] + ",-n,proxymap",
			"proxymap/unix/command":             "front,-v",
			"proxymap/unix/process_limit":       "1",
			"proxymap/unix/biff":                "",
			"proxywrite/unix/command":           "front",
		})
		delete(want, "virtual/unix/command")

		migrate(main, master)
		got := askPostconf(t, main, master)
		for name, value := range want {
			if value = strings.ReplaceAll(value, "hash:/old", "proxy:raft:new"); got[name] != value {
				t.Errorf("seed %d: %s = %q, want %q", seed, name, got[name], value)
			}
		}
	}
}

// TestMain_AnyValue ensures that any list can be turned into any other, without losing a comment or touching another parameter.
func TestMain_AnyValue(t *testing.T) {
	for seed := range uint64(2000) {
		ty := newTypist(seed)
		list := func() string { return strings.Join(ty.shuffled("a", "a", "b,", "c", "d", "e")[:ty.IntN(7)], " ") }
		text := ty.file(ty.shuffled("list~=~"+list(), "other~=~1")...)
		main := cfedit.ParseMain([]byte(text))
		want := list()
		main.Set("list", want)
		got, _ := main.Value("list")
		other, _ := main.Value("other")
		if got != want || other != "1" || strings.Count(string(main.Bytes()), "#") != strings.Count(text, "#") {
			t.Fatalf("seed %d: setting %q in %q gives %q", seed, want, text, main.Bytes())
		}
	}
}

// TestMain_Members ensures that adding and removing a member leaves all else as it is.
func TestMain_Members(t *testing.T) {
	for before, after := range map[string]string{
		"":                              "mirror =\n    a=cidr:/a\n",
		"#mirror = a=cidr:/a\n":         "#mirror = a=cidr:/a\nmirror =\n    a=cidr:/a\n",
		"mirror = b\nmirror =\n":        "mirror = b\nmirror =\n    a=cidr:/a\n",
		"mirror=aa=cidr:/a\nx = 1\n":    "mirror=aa=cidr:/a\n    a=cidr:/a\nx = 1\n",
		"mirror = b\n# c\n\tc\n\nx=1\n": "mirror = b\n# c\n\tc\n    a=cidr:/a\n\nx=1\n",
	} {
		main := cfedit.ParseMain([]byte(before))
		main.AddMember("mirror", "a=cidr:/a")
		main.AddMember("mirror", "a=cidr:/a")
		wantText(t, "added", main.Bytes(), after)
		main.RemoveMember("mirror", "a=cidr:/a")
		wantText(t, "removed", main.Bytes(), before)
	}
	main := cfedit.ParseMain([]byte("mirror = a=cidr:/a, b"))
	main.RemoveMember("mirror", "a=cidr:/a")
	wantText(t, "removed from the first line", main.Bytes(), "mirror = b")
}

// TestEdit_PrependAndRemove ensures that words can be put before a list, and be removed again, without a trace in the layout.
func TestEdit_PrependAndRemove(t *testing.T) {
	for seed := range uint64(2000) {
		ty := newTypist(seed)
		list := ty.pick("a,b", "a,~b", "a b", "check x,~b", "a check x", "check x check y")
		mainCF := ty.file(ty.shuffled("list~=~"+list, "other~=~1")...)
		masterCF := ty.file("smtp inet n - n - - smtpd -o {~list~=~" + list + "~}")
		main := cfedit.ParseMain([]byte(mainCF))
		master := cfedit.ParseMaster([]byte(masterCF))
		inMain, _ := main.Value("list")
		inMaster, _ := master.Override("smtp/inet", "list")
		for _, head := range []string{ty.pick("new, ", "check new, ", "check new "), ""} {
			main.Set("list", head+inMain)
			master.SetOverride("smtp/inet", "list", head+inMaster)
		}
		wantText(t, fmt.Sprint("seed ", seed), append(main.Bytes(), master.Bytes()...), mainCF+masterCF)
	}
}
