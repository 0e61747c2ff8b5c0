package cred

import (
	"crypto/aes"
	"crypto/cipher"
)

// Seal encrypts and signs a message with AES-256-GCM, for somebody who has the cookie. Open needs the same
// purpose. The key is the login of nobody, so no NATS server or user can make or read such a message.
func (a *Authority) Seal(purpose string, message []byte) []byte {
	return a.sealer().Seal(nil, nil, message, []byte(purpose))
}

// Open returns a message of Seal, and the accepted cookie that has sealed it. That is nil if there is none.
func (a *Authority) Open(purpose string, sealed []byte) (message []byte, by *Authority) {
	for _, o := range a.all() {
		if message, err := o.sealer().Open(nil, nil, sealed, []byte(purpose)); err == nil {
			return message, o
		}
	}
	return nil, nil
}

func (a *Authority) sealer() cipher.AEAD {
	return must(cipher.NewGCMWithRandomNonce(must(aes.NewCipher(expand(a.keys().root, "seal", a.cluster)))))
}
