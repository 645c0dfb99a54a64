// Tokens that a test signs itself: with the development key that it has made for its node, or as an issuer.
import { generateKeyPairSync, sign } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';

export async function makeKey() {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const folder = await mkdtemp(path.join(tmpdir(), 'rollcall-key-'));
  const file = path.join(folder, 'dev.pem');
  await writeFile(file, privateKey.export({ type: 'pkcs8', format: 'pem' }), { mode: 0o600 });
  return { privateKey, file, remove: () => rm(folder, { recursive: true }) };
}

/** The same token with another end. */
export function endingIn(token, seconds, privateKey) {
  const [head, body] = token.split('.');
  const { iat, nbf, exp, ...claims } = JSON.parse(Buffer.from(body, 'base64url'));
  return signed(head, claims, seconds, privateKey);
}

const encode = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');

function signed(head, claims, seconds, key) {
  const now = Math.floor(Date.now() / 1000);
  const text = `${head}.${encode({ iat: now, nbf: now - 5, exp: now + seconds, ...claims })}`;
  return `${text}.${sign('sha256', Buffer.from(text), { key, dsaEncoding: 'ieee-p1363' }).toString('base64url')}`;
}

/**
 * An issuer after RFC 9068, whose application is the subject `app`. One document is its configuration and its keys.
 * With `signsIn`, it signs every browser in as that user, for the client `rollcall`.
 */
export async function startIssuer({ signsIn, scope } = {}) {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const head = { alg: 'ES256', kid: 'one' };
  const keys = [{ ...publicKey.export({ format: 'jwk' }), ...head }];
  let nonce;
  const server = createServer((asked, answer) => {
    const { pathname, searchParams: query } = new URL(asked.url, url);
    if (pathname === '/authorize') {
      nonce = query.get('nonce');
      return answer.writeHead(302, { Location: `${query.get('redirect_uri')}?code=c&state=${query.get('state')}` }).end();
    }
    const tokens = () => ({ access_token: token(signsIn, scope), id_token: token(signsIn, undefined, { nonce }), refresh_token: 'r', token_type: 'Bearer' });
    const endpoints = signsIn && { authorization_endpoint: `${url}/authorize`, token_endpoint: `${url}/token`, id_token_signing_alg_values_supported: [head.alg] };
    answer.setHeader('Content-Type', 'application/json');
    answer.end(JSON.stringify(pathname === '/token' ? tokens() : { issuer: url, jwks_uri: `${url}/keys`, keys, ...endpoints }));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${server.address().port}`;
  const token = (sub, scope, claims) => signed(encode(head), { iss: url, aud: 'rollcall', client_id: 'app', sub, scope, ...claims }, 3600, privateKey);
  return { url, token, close: () => server.close() };
}
