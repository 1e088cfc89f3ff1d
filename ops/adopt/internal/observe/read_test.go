package observe_test

import (
	"maps"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/proxy/postcmd"
)

// TestReadInstance_AsPostconf ensures that the settings have the values that postconf(1) prints, with and without expansion, whether
// they come from the files or from Postfix's commands.
func TestReadInstance_AsPostconf(t *testing.T) {
	t.Parallel()
	instance := adopttest.NewPostfix(t, "indexed = hash:$config_directory/", "transport_maps = first",
		"transport_maps = ${indexed}transport,\n# a comment\n\t  proxy:mysql:/t.cf", "abandoned = hash:/x")
	instance.Write("master.cf", "smtp inet n - n - - smtpd\n  -o relocated_maps=${indexed}moved\n"+
		"  -o { smtpd_client_restrictions = check_client_access cidr:/c }\nlocal unix - n n - - local\n")
	fromCommands, err := observe.Read(t.Context(), instance.Run)
	if err != nil {
		t.Fatal(err)
	}
	postconf := func(options ...string) map[string]string {
		values := map[string]string{}
		for _, option := range options {
			output, _, err := instance.Run(t.Context(), "postconf", nil, option)
			if err != nil {
				t.Fatal(err)
			}
			maps.Insert(values, postcmd.ParsePostconf(string(output)))
		}
		return values
	}
	raw, expanded := postconf("-p", "-P"), postconf("-x", "-Px")

	for _, settings := range []*observe.Settings{instance.Host().Settings, fromCommands} {
		for _, name := range []string{"config_directory", "indexed", "transport_maps", "proxy_read_maps", "alias_maps", "mydestination",
			"smtp/inet/relocated_maps", "smtp/inet/smtpd_client_restrictions"} {
			if parameter := settings.Parameter(name); parameter.Raw != raw[name] || parameter.Expanded != expanded[name] {
				t.Errorf("%s is %q, expanded %q; postconf says %q and %q", name, parameter.Raw, parameter.Expanded, raw[name], expanded[name])
			}
		}
		if settings.Dir() != instance.Dir || settings.ByName["abandoned"] != nil || !settings.Has("abandoned") {
			t.Errorf("the directory is %s, and the unused parameters are %q", settings.Dir(), settings.Unused)
		}
	}
}
