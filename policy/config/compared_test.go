package config

import (
	"testing"

	"github.com/regent/regent/policy"
)

func TestAForgottenAddressIsCompared(t *testing.T) {
	c := &Config{Apps: []App{{Name: "web", Unit: "web.service"}}}
	if _, ok := c.Compared("a@h", policy.Lease{})["apps.web.floating_ip"]; !ok {
		t.Error("the other nodes can't see that web has no address here")
	}
}
