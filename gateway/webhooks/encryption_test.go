package webhooks_test

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1" //nolint:gosec // as Graph's receivers do
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"math/big"
	"net/http"
	"strings"
	"testing"
	"time"
)

// certified returns a new key and a certificate for it.
func certified(t *testing.T) (*rsa.PrivateKey, []byte) {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	return key, der
}

// opened decrypts a notification's data as Graph's documentation describes.
func opened(t *testing.T, key *rsa.PrivateKey, n told) (data map[string]string) {
	t.Helper()
	raw := func(text string) []byte {
		b, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	symmetric, err := rsa.DecryptOAEP(sha1.New(), nil, key, raw(n.Content.DataKey), nil) //nolint:gosec // as above
	if err != nil {
		t.Fatal(err)
	}
	text := raw(n.Content.Data)
	sum := hmac.New(sha256.New, symmetric)
	sum.Write(text)
	if !hmac.Equal(sum.Sum(nil), raw(n.Content.DataSignature)) {
		t.Fatal("the signature is wrong")
	}
	block, err := aes.NewCipher(symmetric)
	if err != nil {
		t.Fatal(err)
	}
	cipher.NewCBCDecrypter(block, symmetric[:16]).CryptBlocks(text, text)
	text = text[:len(text)-int(text[len(text)-1])]
	if err := json.Unmarshal(text, &data); err != nil {
		t.Fatalf("%v in %q", err, text)
	}
	return data
}

func TestResourceDataIsEncryptedWithTheCertificate(t *testing.T) {
	t.Parallel()
	n, r := start(t, ""), newReceiver(t)
	key, der := certified(t)
	s := wanted(r, "communications/presences/"+id(t, "alice"), time.Hour)
	s["includeResourceData"], s["encryptionCertificateId"] = true, "mine"
	n.ask(n.User(t, "carol"), "POST", "subscriptions", s, http.StatusBadRequest)
	s["encryptionCertificate"] = base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	made := n.ask(n.User(t, "carol"), "POST", "subscriptions", s, http.StatusCreated)
	n.set("alice", "Busy", "InACall")
	got := r.next(t)
	if got.Content == nil {
		t.Fatalf("told %+v, without data", got)
	}
	sum := sha1.Sum(der) //nolint:gosec // as above
	if print := strings.ToUpper(hex.EncodeToString(sum[:])); got.Content.EncryptionCertificateID != "mine" || got.Content.EncryptionCertificateThumbprint != print {
		t.Errorf("encrypted for %+v, want mine and %s", got.Content, print)
	}
	data := opened(t, key, got)
	if data["availability"] != "Busy" || data["activity"] != "InACall" || data["id"] != id(t, "alice") {
		t.Errorf("the data is %v", data)
	}

	newer, der := certified(t)
	n.ask(n.User(t, "carol"), "PATCH", "subscriptions/"+made["id"].(string), object{
		"encryptionCertificate": base64.StdEncoding.EncodeToString(der), "encryptionCertificateId": "newer",
	}, http.StatusOK)
	// Current permissions apply: once alice blocks a subscriber, that subscriber sees her as offline.
	mri := "8:orgid:" + id(t, "carol")
	n.native(n.User(t, "alice"), "PUT", "/v1/me/blocks/"+mri)
	got = r.next(t)
	if data := opened(t, newer, got); data["availability"] != "Offline" || got.Content.EncryptionCertificateID != "newer" {
		t.Errorf("blocked, the receiver was told %v for %s", data, got.Content.EncryptionCertificateID)
	}
	n.set("alice", "Away", "Away")
	n.native(n.User(t, "alice"), "DELETE", "/v1/me/blocks/"+mri)
	if data := opened(t, newer, r.next(t)); data["availability"] != "Away" {
		t.Errorf("not blocked any more, the receiver was told %v", data)
	}
}
