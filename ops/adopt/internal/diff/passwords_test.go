package diff

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
)

// TestPasswordFilter_Main ensures that a password is hidden wherever main.cf can have it, and that the names of files stay visible.
func TestPasswordFilter_Main(t *testing.T) {
	const maps = "smtp_sasl_password_maps = "
	filter := newPasswordFilter(adopttest.Settings(t,
		maps+"hash:$config_directory/sasl $logins", "logins = static:relay:$secret", "secret = hunter2"))
	for text, want := range map[string]string{
		maps + "static:relay:hunter2\n":                   maps + "static:(hidden)\n",
		maps + "static:/relay:hunter2\n":                  maps + "static:(hidden)\n",
		maps + "proxy:raft:sasl,static:relay:hunter2\n":   maps + "proxy:raft:sasl,static:(hidden)\n",
		maps + "inline:{\n  mx=relay:/hunter2 }\n":        maps + "(hidden)\n  (hidden) (hidden)\n",
		maps + "hash:$config_directory/sasl\n":            maps + "hash:$config_directory/sasl\n",
		"#" + maps + "static:relay:hunter2\n":             "#" + maps + "static:(hidden)\n",
		"lmtp_sasl_password_maps=static:relay:hunter2\n":  "lmtp_sasl_password_maps=static:(hidden)\n",
		"logins = static:relay:$secret\nsecret = hunter2": "logins = static:(hidden)\nsecret = (hidden)",
		"people_bind_pw = hunter2\n":                      "people_bind_pw = (hidden)\n",
		"config_directory = /etc/postfix\n":               "config_directory = /etc/postfix\n",
		"virtual_uid_maps = static:5000\n":                "virtual_uid_maps = static:5000\n",
	} {
		adopttest.WantEqual(t, text, filter.hideInMain(text), want)
	}
}

// TestFiles_Passwords ensures that the diffs of both files hide a password beside a change.
func TestFiles_Passwords(t *testing.T) {
	const password = "smtp_sasl_password_maps=static:relay:hunter2"
	settings := adopttest.Settings(t)
	settings.MainCF = []byte(password + "\n")
	settings.MasterCF = []byte("relay unix - - n - - smtp -o " + password + "\n")
	edits := []Edit{writeMainCFLine("biff", "no"), setService([]string{"new", "unix", "-", "-", "n", "-", "-", "smtp"})}

	files := Files(settings, &Steps{Edits: &Change{Tables: edits}})

	adopttest.WantEqual(t, "main.cf", files[0].Unified[3], " smtp_sasl_password_maps=static:(hidden)")
	adopttest.WantEqual(t, "master.cf", files[1].Unified[3], " relay unix - - n - - smtp -o smtp_sasl_password_maps=static:(hidden)")
}
