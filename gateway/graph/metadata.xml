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
        <Property Name="accountEnabled" Type="Edm.Boolean"/>
        <Property Name="department" Type="Edm.String"/>
        <Property Name="proxyAddresses" Type="Collection(Edm.String)"/>
        <Property Name="userType" Type="Edm.String"/>
        <NavigationProperty Name="presence" Type="graph.presence" ContainsTarget="true"/>
        <NavigationProperty Name="photo" Type="graph.profilePhoto" ContainsTarget="true"/>
        <NavigationProperty Name="photos" Type="Collection(graph.profilePhoto)" ContainsTarget="true"/>
        <NavigationProperty Name="memberOf" Type="Collection(graph.group)"/>
        <NavigationProperty Name="transitiveMemberOf" Type="Collection(graph.group)"/>
        <NavigationProperty Name="people" Type="Collection(graph.person)" ContainsTarget="true"/>
      </EntityType>
      <EntityType Name="group">
        <Key><PropertyRef Name="id"/></Key>
        <Property Name="id" Type="Edm.String" Nullable="false"/>
        <Property Name="description" Type="Edm.String"/>
        <Property Name="displayName" Type="Edm.String"/>
        <Property Name="groupTypes" Type="Collection(Edm.String)"/>
        <Property Name="mail" Type="Edm.String"/>
        <Property Name="mailEnabled" Type="Edm.Boolean"/>
        <Property Name="mailNickname" Type="Edm.String"/>
        <Property Name="securityEnabled" Type="Edm.Boolean"/>
        <NavigationProperty Name="members" Type="Collection(graph.user)"/>
        <NavigationProperty Name="transitiveMembers" Type="Collection(graph.user)"/>
      </EntityType>
      <EntityType Name="profilePhoto" HasStream="true">
        <Key><PropertyRef Name="id"/></Key>
        <Property Name="id" Type="Edm.String" Nullable="false"/>
      </EntityType>
      <EntityType Name="person">
        <Key><PropertyRef Name="id"/></Key>
        <Property Name="id" Type="Edm.String" Nullable="false"/>
        <Property Name="department" Type="Edm.String"/>
        <Property Name="displayName" Type="Edm.String"/>
        <Property Name="givenName" Type="Edm.String"/>
        <Property Name="jobTitle" Type="Edm.String"/>
        <Property Name="officeLocation" Type="Edm.String"/>
        <Property Name="surname" Type="Edm.String"/>
        <Property Name="userPrincipalName" Type="Edm.String"/>
        <Property Name="personType" Type="graph.personType"/>
        <Property Name="phones" Type="Collection(graph.phone)"/>
        <Property Name="scoredEmailAddresses" Type="Collection(graph.scoredEmailAddress)"/>
      </EntityType>
      <ComplexType Name="personType">
        <Property Name="class" Type="Edm.String"/>
        <Property Name="subclass" Type="Edm.String"/>
      </ComplexType>
      <ComplexType Name="phone">
        <Property Name="number" Type="Edm.String"/>
        <Property Name="type" Type="Edm.String"/>
      </ComplexType>
      <ComplexType Name="scoredEmailAddress">
        <Property Name="address" Type="Edm.String"/>
      </ComplexType>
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
        <EntitySet Name="groups" EntityType="graph.group"/>
        <Singleton Name="me" Type="graph.user"/>
        <Singleton Name="communications" Type="graph.cloudCommunications"/>
      </EntityContainer>
    </Schema>
  </edmx:DataServices>
</edmx:Edmx>
