package cluster_test

import (
	"fmt"
	"strings"
	"testing"

	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
)

// TestStatus_OldMember ensures that a node reports a member that is too old until that is upgraded, and compares versions as numbers.
func TestStatus_OldMember(t *testing.T) {
	steps := []struct {
		version  string
		isTooOld bool
	}{
		{version: "2.0.0", isTooOld: true},
		{version: "3.0.0"},
		{version: "2.0.0+git20270108120000.16fcbf8", isTooOld: true},
		{version: "3.0.0+git20270109120000.8801172"},
		{version: "0.14", isTooOld: true},
		{version: "10.0.0"},
		{version: "3.100.0"},
		{version: "0ee4112"},
		{version: ""},
	}
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		observer, member := c.Leader(), c.Followers()[0]
		for _, step := range steps {
			member.Kill()
			member.Config.Version = step.version
			member.Start()
			c.Eventually("the leader has judged the version "+step.version, func() error {
				members, err := observer.Members(t.Context())
				if err != nil {
					return err
				}
				for _, known := range members {
					if known.Name == member.Name() && known.Version != step.version {
						return fmt.Errorf("it still knows the version %q", known.Version)
					}
				}
				conditions := fmt.Sprint(observer.Status().Conditions)
				isNamed := strings.Contains(conditions, member.Name()+" runs version "+step.version+", which is too old")
				if isNamed != step.isTooOld || strings.Contains(conditions, "install 3.0.0") != step.isTooOld {
					return fmt.Errorf("its conditions are %s", conditions)
				}
				return nil
			})
		}
	})
}
