package service

import (
	"testing"
)

func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"app":"x","permitted":true}`))
	f.Add([]byte(`{"app":{},"type":[]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, v := range Verbs() {
			if r, err := parseRequest(v, data); err == nil && v == VerbPermit && r.Permitted == nil {
				t.Errorf("%s %q was accepted", v, data)
			}
		}
	})
}
