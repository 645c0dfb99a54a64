package webhooks

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1" //nolint:gosec // Graph's receivers decrypt the key with RSA-OAEP and SHA-1, and know certificates by it
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"rollcall/presence"
)

// encrypted is Graph's changeNotificationEncryptedContent.
type encrypted struct {
	Data        string `json:"data"`
	Signature   string `json:"dataSignature"`
	Key         string `json:"dataKey"`
	Certificate string `json:"encryptionCertificateId"`
	Thumbprint  string `json:"encryptionCertificateThumbprint"`
}

const keySize = 32 // bytes of an AES-256 key

// encrypter encrypts resource data with the public key of a subscriber's certificate.
type encrypter struct {
	key        *rsa.PublicKey
	id         string
	thumbprint string
}

// newEncrypter returns the encrypter of a subscription, or nil if the subscription does not include resource data.
func newEncrypter(s *presence.Subscription) (*encrypter, error) {
	if s.Certificate == "" {
		return nil, nil
	}
	c, err := x509.ParseCertificate([]byte(s.Certificate))
	if err != nil {
		return nil, err
	}
	key, ok := c.PublicKey.(*rsa.PublicKey)
	if !ok {
		return nil, errNoRSA
	}
	print := sha1.Sum(c.Raw) //nolint:gosec // the thumbprint only identifies the certificate
	return &encrypter{key: key, id: s.CertificateID, thumbprint: strings.ToUpper(hex.EncodeToString(print[:]))}, nil
}

// encrypt encrypts one resource as Graph does: with a new random key, using AES-256-CBC with the key's first 16 bytes
// as the IV, and signed with HMAC-SHA256.
func (l *encrypter) encrypt(resource any) (*encrypted, error) {
	text, err := json.Marshal(resource)
	if err != nil {
		return nil, err
	}
	var key [keySize]byte
	_, _ = rand.Read(key[:]) // never fails
	block, err := aes.NewCipher(key[:])
	if err != nil {
		return nil, err
	}
	pad := aes.BlockSize - len(text)%aes.BlockSize
	text = append(text, bytes.Repeat([]byte{byte(pad)}, pad)...)
	cipher.NewCBCEncrypter(block, key[:aes.BlockSize]).CryptBlocks(text, text)
	sum := hmac.New(sha256.New, key[:])
	sum.Write(text)
	sealed, err := rsa.EncryptOAEP(sha1.New(), rand.Reader, l.key, key[:], nil) //nolint:gosec // Graph's format requires SHA-1 for OAEP
	if err != nil {
		return nil, err
	}
	b64 := base64.StdEncoding.EncodeToString
	return &encrypted{
		Data: b64(text), Signature: b64(sum.Sum(nil)), Key: b64(sealed), Certificate: l.id, Thumbprint: l.thumbprint,
	}, nil
}

var errNoRSA = errors.New("has no RSA key of 2048 to 4096 bits")

// Certificate parses a subscriber's certificate, given as PEM or as base64 of DER or PEM, and returns it as DER. The
// error text is meant for the subscriber.
func Certificate(text string) (string, error) {
	der := []byte(text)
	if !strings.Contains(text, "-----BEGIN") {
		var err error
		if der, err = base64.StdEncoding.DecodeString(strings.Join(strings.Fields(text), "")); err != nil {
			return "", errors.New("is not in base64")
		}
	}
	if p, _ := pem.Decode(der); p != nil {
		der = p.Bytes
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		return "", errors.New("is not an X.509 certificate")
	}
	if key, ok := c.PublicKey.(*rsa.PublicKey); !ok || key.N.BitLen() < 2048 || key.N.BitLen() > 4096 {
		return "", errNoRSA
	}
	if len(c.Raw) > presence.MaxCertificate {
		return "", fmt.Errorf("is larger than %d KiB", presence.MaxCertificate>>10)
	}
	return string(c.Raw), nil
}
