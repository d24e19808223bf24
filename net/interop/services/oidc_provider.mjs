// An OpenID Connect provider on loopback. Every password is valid, and alice is in the group hr.
// Arguments: the module of oidc-provider, a port, and the console's callback URL.
const [module, port, callback] = process.argv.slice(2);
const { default: Provider } = await import(module);

const service = (id) => ({ client_id: id, client_secret: "secret", grant_types: ["client_credentials"], response_types: [], redirect_uris: [] });
const provider = new Provider(`http://localhost:${port}`, {
  clients: [
    { client_id: "console", client_secret: "a secret+", grant_types: ["authorization_code", "refresh_token"], redirect_uris: [callback] },
    ...["proxy", "hr-job", "stranger"].map(service),
  ],
  pkce: { required: () => true },
  issueRefreshToken: () => true,
  rotateRefreshToken: true,
  ttl: { AccessToken: 30, ClientCredentials: 600 },
  extraTokenClaims: (_, token) => ({ groups: token.accountId === "alice" || token.clientId === "hr-job" ? ["hr"] : [] }),
  features: {
    clientCredentials: { enabled: true },
    resourceIndicators: {
      defaultResource: () => "urn:kafka",
      useGrantedResource: () => true,
      getResourceServerInfo: () => ({ scope: "", audience: "kafka", accessTokenFormat: "jwt" }),
    },
  },
});

// Its login pages would load a font from the internet.
provider.use(async (context, next) => {
  context.set("Content-Security-Policy", "default-src 'self' 'unsafe-inline'");
  await next();
});
provider.on("grant.success", (context) => console.log(`granted ${context.oidc.params.grant_type}`));
provider.listen(Number(port), "127.0.0.1", () => console.log("listening"));
