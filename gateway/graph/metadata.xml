<?xml version="1.0" encoding="utf-8"?>
<edmx:Edmx Version="4.0" xmlns:edmx="http://docs.oasis-open.org/odata/ns/edmx">
  <edmx:DataServices>
    <Schema Namespace="microsoft.graph" Alias="graph" xmlns="http://docs.oasis-open.org/odata/ns/edm">
      <EntityType Name="presence">
        <Key><PropertyRef Name="id"/></Key>
        <Property Name="id" Type="Edm.String" Nullable="false"/>
        <Property Name="availability" Type="Edm.String"/>
        <Property Name="activity" Type="Edm.String"/>
        <Property Name="outOfOfficeSettings" Type="graph.outOfOfficeSettings"/>
        <Property Name="statusMessage" Type="graph.presenceStatusMessage"/>
        <Property Name="workLocation" Type="graph.userWorkLocation"/>
        <Property Name="sequenceNumber" Type="Edm.String"/>
      </EntityType>
      <EntityType Name="cloudCommunications">
        <NavigationProperty Name="presences" Type="Collection(graph.presence)" ContainsTarget="true"/>
      </EntityType>
      <EntityType Name="user">
        <Key><PropertyRef Name="id"/></Key>
        <Property Name="id" Type="Edm.String" Nullable="false"/>
        <Property Name="businessPhones" Type="Collection(Edm.String)"/>
        <Property Name="displayName" Type="Edm.String"/>
        <Property Name="givenName" Type="Edm.String"/>
        <Property Name="jobTitle" Type="Edm.String"/>
        <Property Name="mail" Type="Edm.String"/>
        <Property Name="mobilePhone" Type="Edm.String"/>
        <Property Name="officeLocation" Type="Edm.String"/>
        <Property Name="preferredLanguage" Type="Edm.String"/>
        <Property Name="surname" Type="Edm.String"/>
        <Property Name="userPrincipalName" Type="Edm.String"/>
        <NavigationProperty Name="presence" Type="graph.presence" ContainsTarget="true"/>
      </EntityType>
      <EntityType Name="subscription">
        <Key><PropertyRef Name="id"/></Key>
        <Property Name="id" Type="Edm.String" Nullable="false"/>
        <Property Name="resource" Type="Edm.String" Nullable="false"/>
        <Property Name="changeType" Type="Edm.String" Nullable="false"/>
        <Property Name="clientState" Type="Edm.String"/>
        <Property Name="notificationUrl" Type="Edm.String" Nullable="false"/>
        <Property Name="lifecycleNotificationUrl" Type="Edm.String"/>
        <Property Name="expirationDateTime" Type="Edm.DateTimeOffset" Nullable="false"/>
        <Property Name="includeResourceData" Type="Edm.Boolean"/>
        <Property Name="encryptionCertificate" Type="Edm.String"/>
        <Property Name="encryptionCertificateId" Type="Edm.String"/>
        <Property Name="latestSupportedTlsVersion" Type="Edm.String"/>
        <Property Name="notificationQueryOptions" Type="Edm.String"/>
        <Property Name="notificationUrlAppId" Type="Edm.String"/>
        <Property Name="applicationId" Type="Edm.String"/>
        <Property Name="creatorId" Type="Edm.String"/>
      </EntityType>
      <ComplexType Name="outOfOfficeSettings">
        <Property Name="message" Type="Edm.String"/>
        <Property Name="isOutOfOffice" Type="Edm.Boolean"/>
      </ComplexType>
      <ComplexType Name="presenceStatusMessage">
        <Property Name="message" Type="graph.itemBody"/>
        <Property Name="expiryDateTime" Type="graph.dateTimeTimeZone"/>
        <Property Name="publishedDateTime" Type="Edm.DateTimeOffset"/>
      </ComplexType>
      <ComplexType Name="itemBody">
        <Property Name="content" Type="Edm.String"/>
        <Property Name="contentType" Type="graph.bodyType"/>
      </ComplexType>
      <ComplexType Name="dateTimeTimeZone">
        <Property Name="dateTime" Type="Edm.String" Nullable="false"/>
        <Property Name="timeZone" Type="Edm.String"/>
      </ComplexType>
      <ComplexType Name="userWorkLocation">
        <Property Name="workLocationType" Type="graph.workLocationType" Nullable="false"/>
        <Property Name="source" Type="graph.workLocationSource" Nullable="false"/>
        <Property Name="placeId" Type="Edm.String"/>
      </ComplexType>
      <EnumType Name="bodyType"><Member Name="text" Value="0"/></EnumType>
      <EnumType Name="workLocationType">
        <Member Name="unspecified" Value="0"/>
        <Member Name="office" Value="1"/>
        <Member Name="remote" Value="2"/>
        <Member Name="timeOff" Value="3"/>
      </EnumType>
      <EnumType Name="workLocationSource">
        <Member Name="none" Value="0"/>
        <Member Name="manual" Value="1"/>
        <Member Name="scheduled" Value="2"/>
        <Member Name="automatic" Value="3"/>
      </EnumType>
      <Action Name="setPresence" IsBound="true">
        <Parameter Name="bindingParameter" Type="graph.presence"/>
        <Parameter Name="sessionId" Type="Edm.String"/>
        <Parameter Name="availability" Type="Edm.String" Nullable="false"/>
        <Parameter Name="activity" Type="Edm.String" Nullable="false"/>
        <Parameter Name="expirationDuration" Type="Edm.Duration"/>
      </Action>
      <Action Name="clearPresence" IsBound="true">
        <Parameter Name="bindingParameter" Type="graph.presence"/>
        <Parameter Name="sessionId" Type="Edm.String"/>
      </Action>
      <Action Name="setUserPreferredPresence" IsBound="true">
        <Parameter Name="bindingParameter" Type="graph.presence"/>
        <Parameter Name="availability" Type="Edm.String" Nullable="false"/>
        <Parameter Name="activity" Type="Edm.String" Nullable="false"/>
        <Parameter Name="expirationDuration" Type="Edm.Duration"/>
      </Action>
      <Action Name="clearUserPreferredPresence" IsBound="true">
        <Parameter Name="bindingParameter" Type="graph.presence"/>
      </Action>
      <Action Name="setStatusMessage" IsBound="true">
        <Parameter Name="bindingParameter" Type="graph.presence"/>
        <Parameter Name="statusMessage" Type="graph.presenceStatusMessage"/>
      </Action>
      <Action Name="setManualLocation" IsBound="true">
        <Parameter Name="bindingParameter" Type="graph.presence"/>
        <Parameter Name="workLocationType" Type="graph.workLocationType" Nullable="false"/>
        <Parameter Name="placeId" Type="Edm.String"/>
      </Action>
      <Action Name="setAutomaticLocation" IsBound="true">
        <Parameter Name="bindingParameter" Type="graph.presence"/>
        <Parameter Name="workLocationType" Type="graph.workLocationType" Nullable="false"/>
        <Parameter Name="placeId" Type="Edm.String"/>
      </Action>
      <Action Name="clearAutomaticLocation" IsBound="true">
        <Parameter Name="bindingParameter" Type="graph.presence"/>
      </Action>
      <Action Name="clearLocation" IsBound="true">
        <Parameter Name="bindingParameter" Type="graph.presence"/>
      </Action>
      <Action Name="getPresencesByUserId" IsBound="true">
        <Parameter Name="bindingParameter" Type="graph.cloudCommunications"/>
        <Parameter Name="ids" Type="Collection(Edm.String)" Nullable="false"/>
        <ReturnType Type="Collection(graph.presence)"/>
      </Action>
      <Action Name="reauthorize" IsBound="true">
        <Parameter Name="bindingParameter" Type="graph.subscription"/>
      </Action>
      <EntityContainer Name="GraphService">
        <EntitySet Name="subscriptions" EntityType="graph.subscription"/>
        <EntitySet Name="users" EntityType="graph.user"/>
        <Singleton Name="me" Type="graph.user"/>
        <Singleton Name="communications" Type="graph.cloudCommunications"/>
      </EntityContainer>
    </Schema>
  </edmx:DataServices>
</edmx:Edmx>
