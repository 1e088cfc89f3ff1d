package settings_test

import (
	"fmt"
	"strings"
	"testing"

	"postraft/ops/check"
	"postraft/ops/check/internal/checktest"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/parameter"
	"postraft/ops/route/conf"
)

// TestAuditFiles_WithoutPostfix ensures that an agent in a container, which knows only some of Postfix's parameters, does not take the
// others for mistakes, and still finds a plain typo.
func TestAuditFiles_WithoutPostfix(t *testing.T) {
	for option, want := range map[string]string{
		"syslog_name=postfix/$service_name": "",
		"smtp_helo_timeout=5":               "",
		"milter_macro_daemon_name=ORIGIN":   "",
		"content_filtr=":                    "did you mean content_filter?",
	} {
		dir := t.TempDir()
		masterCF := "relay unix - - y - - smtp\n  -o " + option + "\n"
		checktest.WriteFiles(t, dir, checktest.Texts{"main.cf": "", "master.cf": masterCF})
		config := conf.Load(conf.Source{Dir: dir, Parameters: parameter.Defaults(), MasterCF: masterCF})
		instance := checktest.Site{}.Instance(t)
		instance.Tracer.Config = config
		instance.ReadSource = checktest.Texts{}.ReadSource
		instance.LacksDefaults = true

		report := check.AuditFiles(t.Context(), model.NewSite([]model.Description{instance}, nil), checktest.Version{}.Table)
		got := fmt.Sprint(report.Remarks)
		if strings.Contains(got, "has no parameter") != (want != "") || !strings.Contains(got, want) {
			t.Errorf("-o %s: got %s", option, got)
		}
	}
}
