// The demo application of a node: it publishes for anybody of the home tenant, and sets the tenant's policy.

export const HOME = '5c0a7a10-9d3e-4b61-8f21-000000000001';

export class Application {
  private token?: Promise<string>;
  private renewAt = 0;

  constructor(private readonly url: string) {}

  /** Publishes a source; without `source` it is a session of the application. */
  publish(user: string, source: object): Promise<void> {
    return this.send('POST', '/v1/publish', { user, ...(!('source' in source) && { source: 'app', key: 'tests', duration: 'PT4H' }), ...source });
  }

  setPolicy(policy: object): Promise<void> {
    return this.send('PUT', `/admin/v1/tenants/${HOME}/policy`, policy);
  }

  private async send(method: string, path: string, body: object): Promise<void> {
    if (Date.now() > this.renewAt) {
      this.renewAt = Date.now() + 10 * 60_000;
      this.token = fetch(`${this.url}/dev/token?app=1`).then(async (answer) => (await answer.json()).access_token);
    }
    const headers = { Authorization: `Bearer ${await this.token}`, 'Content-Type': 'application/json' };
    const ask = () => fetch(this.url + path, { method, headers, body: JSON.stringify(body) });
    const answer = await ask().catch(ask).catch(ask); // on a loaded machine a connection may time out before its request is written
    const text = await answer.text();
    if (answer.ok) return;
    const wait = JSON.parse(text).error?.retryAfterMs;
    if (!wait) throw new Error(`${method} ${path}: ${text}`);
    await new Promise((resolve) => setTimeout(resolve, wait));
    return this.send(method, path, body);
  }
}
