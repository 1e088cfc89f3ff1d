package conf_test

import (
	"reflect"
	"testing"

	"postraft/ops/route/conf"
)

func loadWithRestartStamp(masterCF string) *conf.Config {
	return conf.Load(conf.Source{MasterCF: masterCF, Parameters: map[string]string{
		"smtpd_restriction_classes": "postraft_restart",
		"postraft_restart":          "check_client_access hash:/m/postraft.defer.stamp",
	}})
}

// TestConfig_RestartStamps ensures that the stamps are complete only if no smtpd(8) that takes mail from outside lacks one.
func TestConfig_RestartStamps(t *testing.T) {
	const smtp = "smtp inet n - n - - smtpd\n"
	const withoutClasses = " n - n - - smtpd -o smtpd_restriction_classes=\n"
	for masterCF, want := range map[string]bool{
		smtp: true,
		smtp + "127.0.0.1:10025 inet" + withoutClasses:                             true,
		smtp + "submission inet" + withoutClasses:                                  false,
		smtp + "smtpd pass" + withoutClasses:                                       false,
		"127.0.0.1:25 inet n - n - - smtpd\n127.0.0.1:10025 inet" + withoutClasses: false,
	} {
		stamps, areComplete := loadWithRestartStamp(masterCF).RestartStamps()
		if len(stamps) != 1 || areComplete != want {
			t.Errorf("got %v and %v for\n%s", stamps, areComplete, masterCF)
		}
	}
}

// TestConfig_RestartStampIsNoDifference ensures that the stamp is no table of a relay, and that other nodes do not learn of it.
func TestConfig_RestartStampIsNoDifference(t *testing.T) {
	const masterCF = "smtp inet n - n - - smtpd\n"
	with := loadWithRestartStamp(masterCF)
	without := conf.Load(conf.Source{MasterCF: masterCF, Parameters: map[string]string{"smtpd_restriction_classes": ""}})
	if len(with.Uses()) != len(without.Uses()) || !reflect.DeepEqual(with.Profile(), without.Profile()) {
		t.Errorf("the relay has %v, and publishes %+v", with.Uses(), with.Profile())
	}
}
